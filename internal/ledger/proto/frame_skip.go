package proto

// SkipOutputs returns what follows the first n of some encoded outputs.
func SkipOutputs(outputs []byte, n uint64) []byte {
	f := Frame{outputs: outputs}
	for o := new(Output); n > 0 && f.Next(o); {
		n--
	}
	return f.outputs
}
