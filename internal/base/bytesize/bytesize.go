// Package bytesize reads and writes numbers of bytes as people do. It is pure.
package bytesize

import (
	"fmt"
	"strconv"
	"strings"
)

const prefixes = "KMGT"

// Parse reads a size such as "256MiB", "1.5 GB", "512m", "2Gi" or "4096". All units are powers of
// 1024, as is usual for memory.
func Parse(text string) (int64, error) {
	rest := strings.ToUpper(strings.TrimSpace(text))
	unit := strings.TrimLeft(rest, "0123456789._")
	number, err := strconv.ParseFloat(strings.ReplaceAll(strings.TrimSuffix(rest, unit), "_", ""), 64)

	unit = strings.TrimSuffix(strings.TrimSpace(unit), "B")
	for i, prefix := range prefixes {
		if strings.TrimSuffix(unit, "I") == string(prefix) {
			number, unit = number*float64(int64(1024)<<(10*i)), ""
		}
	}
	if err != nil || unit != "" || number >= 1<<62 {
		return 0, fmt.Errorf("%q is not a size: want one such as 256MiB or 1.5G", text)
	}
	return int64(number), nil
}

// Format returns a size with at most one decimal, such as "1.5GiB".
func Format(bytes int64) string {
	number, unit := float64(bytes), "B"
	for _, prefix := range prefixes {
		if number >= 1024 {
			number, unit = number/1024, string(prefix)+"iB"
		}
	}
	return strings.TrimSuffix(strconv.FormatFloat(number, 'f', 1, 64), ".0") + unit
}
