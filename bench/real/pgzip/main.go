// Command pgzip compresses one file into another, with klauspost/pgzip at level 9.
package main

import (
	"io"
	"os"

	"github.com/klauspost/pgzip"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	input := workload.Must(os.Open(os.Args[1]))
	output := workload.Must(os.Create(os.Args[2]))

	writer := workload.Must(pgzip.NewWriterLevel(output, pgzip.BestCompression))
	workload.Must(io.Copy(writer, input))
	workload.Check(writer.Close())
	workload.Check(output.Close())
	workload.PrintDigest(workload.Must(os.ReadFile(os.Args[2])))
}
