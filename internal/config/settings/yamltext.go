package settings

import "strings"

// CleanYAML turns a file as editors save it into text that the YAML parser accepts. Lines keep
// their numbers. An error quotes the line that is to blame.
func CleanYAML(data []byte) (lines []string, err error) {
	lines = strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(decodeText(data)), "\n")
	return lines, normalizeLines(lines)
}
