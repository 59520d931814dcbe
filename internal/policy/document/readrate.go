package document

// ReadRate reads COUNT/PERIOD as the field rate of a limit has it: "100/s", "1/10s", "10_000/day".
func ReadRate(s string) (Rate, error) { return parseRate(s) }
