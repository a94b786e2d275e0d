package flate

// A reader that another process has made needs the table that only NewReader fills.
func init() { fixedHuffmanDecoderInit() }
