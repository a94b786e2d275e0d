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
func readConfigFile(name string) (*rawSettings, error) {
	data, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return &rawSettings{}, nil
	}
	if err != nil {
		return nil, err
	}

	lines, err := CleanYAML(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if !slices.ContainsFunc(lines, hasContent) {
		return &rawSettings{}, nil
	}

	var doc yaml.Node
	if err := yaml.Load([]byte(strings.Join(lines, "\n")), &doc); err != nil {
		if hint := findMalformedLine(lines); hint != nil {
			return nil, fmt.Errorf("%s: %w", name, hint)
		}
		fault := seal.HideKeys(strings.TrimPrefix(err.Error(), "yaml: "))
		if strings.Contains(fault, "cannot start any token") {
			fault += ": put the value in quotes"
		}
		return nil, fmt.Errorf("%s: %s", name, fault)
	}

	f, faults := readSettings(&doc, lines)
	for i, err := range faults {
		faults[i] = fmt.Errorf("%s: %w", name, err)
	}
	return f, errors.Join(faults...)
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
			return fmt.Errorf("line %d: there is a tab before %q: replace it by spaces", i+1, seal.HideKeys(strings.TrimSpace(line)))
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
			return fmt.Errorf("line %d: %q: want a setting, a colon and a blank, such as `hub: nats://host:4222`", i+1, seal.HideKeys(line))
		}
	}
	return nil
}

// readSettings extracts the settings from a YAML document, and returns all of its problems.
func readSettings(doc *yaml.Node, lines []string) (*rawSettings, []error) {
	f := &rawSettings{}
	root := doc
	if doc.Kind == yaml.DocumentNode && len(doc.Content) > 0 {
		root = doc.Content[0]
	}
	if root.Kind != yaml.MappingNode {
		if hint := findMalformedLine(lines); hint != nil {
			return f, []error{hint}
		}
		return f, []error{fmt.Errorf("line %d: want settings, such as `hub: nats://host:4222`", max(root.Line, 1))}
	}

	var faults []error
	first := map[string]int{} // line of each key
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		fault := func(format string, args ...any) {
			faults = append(faults, fmt.Errorf("line %d: "+format, append([]any{key.Line}, args...)...))
		}

		name := strings.ToLower(key.Value)
		if name == "c_anywhere" { // as in its variable, and like the keys of a node
			name = "c-anywhere"
		}
		if before := first[name]; before > 0 {
			fault("%s is set in line %d already", name, before)
			continue
		}
		first[name] = key.Line

		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		var err error
		switch to := f.stringField(name); {
		case name == "labels":
			f.Labels, err = readLabels(value)
		case name == "home":
			f.Home, err = readList(value)
		case name == "spread":
			f.Spread, err = readList(value)
		case name == "repeat":
			f.Repeat, err = readList(value)
			err = errors.Join(err, CheckRepeat(f.Repeat))
		case name == "survive":
			err = f.Survive.read(value)
		case name == "paged":
			f.Paged, err = readList(value)
		case name == "local":
			var folders string
			folders, err = readValue(value, true)
			f.Local = SplitFolders(folders)
		case slices.Contains(KeysOfMachines, name):
			err = f.Machines.read(name, value)
		case slices.Contains(keysOfCopies, name):
			err = f.Copies.read(name, value)
		case to == nil:
			hint := suggestSetting(name, fileKeys)
			if hint != "" {
				hint = "; is " + hint + " meant?"
			}
			fault("field %s is none of %s%s", seal.HideKeys(key.Value), strings.Join(fileKeys, ", "), hint)
			continue
		default:
			*to, err = readValue(value, name == "hub" || name == "peers" || name == "encryption_keys")
		}
		if err != nil {
			fault("%s: %w", name, err)
		}
	}

	if err := f.Copies.checkUpgrade(); err != nil {
		faults = append(faults, fmt.Errorf("line %d: %w", first["renamed"], err))
	}
	return f, faults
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

// readList reads names from a sequence, or from one string that SplitList splits.
func readList(n *yaml.Node) ([]string, error) {
	s, err := readValue(n, true)
	return SplitList(s), err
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
			return nil, fmt.Errorf("label %q is there twice", key)
		}
		v, err := readValue(n.Content[i+1], false)
		if err != nil {
			return nil, fmt.Errorf("label %q: %w", key, err)
		}
		labels[key] = v
	}
	return labels, nil
}
