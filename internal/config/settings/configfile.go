package settings

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear/internal/net/seal"
)

// readConfigFile reads the settings in a YAML file. A file that is missing, is empty or has only
// comments sets nothing.
func readConfigFile(name string) *source {
	data, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return &source{}
	}
	if err != nil {
		return &source{faults: []fault{{err: err}}}
	}

	mapping, err := parseMapping(data)
	if err != nil {
		return &source{faults: []fault{{err: fmt.Errorf("%s: %w", name, err)}}}
	}
	return readSettings(name, mapping)
}

// parseMapping returns the keys and values at the top level of a file, alternately.
func parseMapping(data []byte) ([]*yaml.Node, error) {
	lines, err := CleanYAML(data)
	if err != nil || !slices.ContainsFunc(lines, hasContent) {
		return nil, err
	}

	var doc yaml.Node
	if err := yaml.Load([]byte(strings.Join(lines, "\n")), &doc); err != nil {
		if hint := findMalformedLine(lines); hint != nil {
			return nil, hint
		}
		problem := seal.HideKeys(strings.TrimPrefix(err.Error(), "yaml: "))
		if strings.Contains(problem, "cannot start any token") {
			problem += ": put the value in quotes"
		}
		return nil, errors.New(problem)
	}

	root := &doc
	if doc.Kind == yaml.DocumentNode && len(doc.Content) > 0 {
		root = doc.Content[0]
	}
	if root.Kind != yaml.MappingNode {
		if hint := findMalformedLine(lines); hint != nil {
			return nil, hint
		}
		return nil, fmt.Errorf("line %d: want settings, such as `hub: nats://host:4222`", max(root.Line, 1))
	}
	return root.Content, nil
}

// decodeText decodes a file as editors save it: UTF-8 or UTF-16, with or without a byte-order mark.
func decodeText(data []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xef, 0xbb, 0xbf}):
		return string(data[3:])
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		order, data = binary.LittleEndian, data[2:]
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		order, data = binary.BigEndian, data[2:]
	case len(data) > 1 && data[0] != 0 && data[1] == 0: // a key begins with an ASCII letter
		order = binary.LittleEndian
	case len(data) > 1 && data[0] == 0 && data[1] != 0:
		order = binary.BigEndian
	default:
		return string(data)
	}

	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}

// tabAfterKey matches a key with a tab after its colon, which YAML does not accept everywhere.
var tabAfterKey = regexp.MustCompile(`^( *[\pL\d_"'-]+ *:)\t\s*`)

// normalizeLines prepares lines for the YAML parser, in place: it empties comment lines, and
// removes trailing white space and tabs after keys. Its error names the first line that it cannot
// repair.
func normalizeLines(lines []string) error {
	for i, line := range lines {
		line = strings.TrimRight(line, " \t")
		content := strings.TrimLeft(line, " \t")
		if content == "" || content[0] == '#' {
			lines[i] = ""
			continue
		}

		if !utf8.ValidString(line) {
			before, _, _ := strings.Cut(line, " #")
			if !utf8.ValidString(before) {
				return fmt.Errorf("line %d: %q is not in UTF-8: save the file in that encoding", i+1, seal.HideKeys(strings.TrimSpace(before)))
			}
			line = before
		}
		if strings.Contains(line[:len(line)-len(strings.TrimLeft(line, " \t"))], "\t") {
			return fmt.Errorf("line %d: there is a tab before %q: replace it with spaces", i+1, seal.HideKeys(strings.TrimSpace(line)))
		}
		lines[i] = tabAfterKey.ReplaceAllString(line, "$1 ")
	}
	return nil
}

// hasContent reports whether a line is neither empty nor a document marker.
func hasContent(line string) bool { return line != "" && line != "---" && line != "..." }

// settingStart matches a line that begins a setting.
var settingStart = regexp.MustCompile(`^["']?[\pL\d_-]+["']?\s*:(\s|$)`)

// findMalformedLine returns an error for the first line that is placed like a setting but is not
// one in YAML, or nil.
func findMalformedLine(lines []string) error {
	for i, line := range lines {
		if hasContent(line) && !strings.ContainsAny(line[:1], " {}[],-%") && !settingStart.MatchString(line) {
			return fmt.Errorf("line %d: %q: want a setting, a colon and a space, such as `hub: nats://host:4222`", i+1, seal.HideKeys(line))
		}
	}
	return nil
}

// readSettings parses the keys and values of a file, and records all of their problems.
func readSettings(file string, mapping []*yaml.Node) *source {
	src := &source{}
	refuse := func(line int, format string, args ...any) {
		src.faults = append(src.faults, fault{err: fmt.Errorf("%s: line %d: %s", file, line, fmt.Sprintf(format, args...))})
	}

	seen := map[*Setting]*yaml.Node{} // the key that set it
	hasUnknownKey := false
	for pair := range slices.Chunk(mapping, 2) {
		key, value := pair[0], pair[1]
		name := strings.ToLower(key.Value)
		setting := settingOfKey(name)

		switch earlier := seen[setting]; {
		case setting == nil:
			hint := suggestSetting(name, keysOf(All()))
			if hint != "" {
				hint = "; did you mean " + hint + "?"
			}
			refuse(key.Line, "unknown key %s%s", seal.HideKeys(key.Value), hint)
			hasUnknownKey = true
		case earlier != nil:
			refuse(key.Line, "%s is already set in line %d", name, earlier.Line)
		default:
			seen[setting] = key
			if value.Kind == yaml.AliasNode {
				value = value.Alias
			}
			where := fmt.Sprintf("%s: line %d: %s", file, key.Line, name)
			src.add(setting, where, func(s *Settings) error { return setting.value.setNode(s, value) })
		}
	}

	if key, err := src.values.Copies.checkUpgrade(); err != nil {
		refuse(seen[Named(key)].Line, "%v", err)
	}
	if hasUnknownKey {
		src.faults = append(src.faults, fault{err: errors.New(describeKeys())})
	}
	return src
}

// settingOfKey returns the setting that has the given key, or nil.
func settingOfKey(key string) *Setting {
	for _, s := range All() {
		if key != "" && key == s.Key {
			return s
		}
	}
	return nil
}

// keysOf returns the keys of some settings that a user should write.
func keysOf(settings []*Setting) (keys []string) {
	for _, s := range settings {
		if s.Key != "" {
			keys = append(keys, s.Key)
		}
	}
	return keys
}

// describeKeys lists all keys, with a line for each product.
func describeKeys() string {
	lines := []string{"the known keys are:"}
	for _, product := range []Product{Nodes, Programs, Servers} {
		lines = append(lines, fmt.Sprintf("  for %s: %s", product, strings.Join(keysOf(All(product)), ", ")))
	}
	return strings.Join(lines, "\n")
}

// readValue returns a scalar as it is written. If list is set, it also accepts a sequence of
// scalars, and joins them with commas.
func readValue(n *yaml.Node, list bool) (string, error) {
	switch {
	case n.Kind == yaml.ScalarNode && n.Tag == "!!null":
		return "", nil
	case n.Kind == yaml.ScalarNode:
		return n.Value, nil
	case n.Kind != yaml.SequenceNode || !list:
		return "", errors.New("want one value")
	}

	all := make([]string, 0, len(n.Content))
	for _, item := range n.Content {
		if item.Kind != yaml.ScalarNode {
			return "", errors.New("want a list of values")
		}
		all = append(all, item.Value)
	}
	return strings.Join(all, ","), nil
}

// readLabels reads labels from a mapping, a string in the format of DISTGEAR_LABELS, or a list of
// such strings.
func readLabels(n *yaml.Node) (map[string]string, error) {
	if n.Kind != yaml.MappingNode {
		s, err := readValue(n, true)
		if err != nil || s == "" {
			return nil, err
		}
		return parseLabels(s)
	}

	labels := map[string]string{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i].Value
		if _, twice := labels[key]; twice {
			return nil, fmt.Errorf("label %q appears twice", key)
		}
		v, err := readValue(n.Content[i+1], false)
		if err != nil {
			return nil, fmt.Errorf("label %q: %w", key, err)
		}
		labels[key] = v
	}
	return labels, nil
}
