// Command zstd compresses a file as a stream, with klauspost/compress at its best level.
package main

import (
	"bytes"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	input := workload.Must(os.Open(os.Args[1]))

	var output bytes.Buffer
	encoder := workload.Must(zstd.NewWriter(&output, zstd.WithEncoderLevel(zstd.SpeedBestCompression)))
	workload.Must(io.Copy(encoder, input))
	workload.Check(encoder.Close())

	// The compressed bytes may depend on the number of processors, so the digest is of their content.
	decoder := workload.Must(zstd.NewReader(nil))
	workload.PrintDigest(workload.Must(decoder.DecodeAll(output.Bytes(), nil)))
}
