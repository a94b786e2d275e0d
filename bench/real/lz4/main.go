// Command lz4 compresses a file in blocks of 1 MiB, with pierrec/lz4 at level 9.
package main

import (
	"bytes"
	"io"
	"os"

	"github.com/pierrec/lz4/v4"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	input := workload.Must(os.Open(os.Args[1]))

	var output bytes.Buffer
	writer := lz4.NewWriter(&output)
	allProcessors := lz4.ConcurrencyOption(-1)
	workload.Check(writer.Apply(allProcessors, lz4.BlockSizeOption(lz4.Block1Mb), lz4.CompressionLevelOption(lz4.Level9)))
	workload.Must(io.Copy(writer, input))
	workload.Check(writer.Close())
	workload.PrintDigest(output.Bytes())
}
