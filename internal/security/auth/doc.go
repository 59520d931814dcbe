// Package auth says who a caller is: its roles, its domains and the credentials that it shows. It has the format of
// API keys, and the table of principals with the rules for changing it. Time and randomness are arguments.
//
// The package is pure, and its values are safe for concurrent use once they are made. It does not decide
// which call needs which role.
package auth
