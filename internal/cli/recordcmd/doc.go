// Package recordcmd implements weir clients and weir lists, which keep the records that policies refer to.
package recordcmd
