package client

// A sentCheck is a check without a verdict that a node may have counted. The zero sentCheck stands for none.
type sentCheck struct {
	id uint64
	// at is the time before its first attempt, by the clock of the client's memory.
	at float64
}

// sentCheckOf returns the check with an id that began at a time. The id 0 stands for none.
func sentCheckOf(id uint64, at float64) sentCheck {
	if id == 0 {
		return sentCheck{}
	}
	return sentCheck{id, at}
}
