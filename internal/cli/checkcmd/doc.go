// Package checkcmd implements the commands that ask about one request: weir check and weir keys.
package checkcmd
