package connections

// Descriptors returns 0, because Windows has no limit of open files that matters here.
func Descriptors() int { return 0 }
