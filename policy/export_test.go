package policy

var ErrUnknown = errUnknown
