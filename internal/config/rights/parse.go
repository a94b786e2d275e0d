package rights

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/config/settings"
)

const (
	maxName  = 100 // bytes; what a journal keeps of an operator's name
	minToken = 16  // bytes of a token that is written out
)

// quoted matches what an error quotes of the file, which may be a token.
var quoted = regexp.MustCompile(`".*"`)

// bareStar matches a value that YAML takes for an alias.
var bareStar = regexp.MustCompile(`(: |- |[\[,]) *\*`)

// Parse reads the contents of a file. Its error names all faults with their lines, and no token.
func Parse(data []byte) (*Table, error) {
	root, err := parseYAML(data)
	if err != nil {
		return nil, err
	}

	p := parser{table: &Table{tokens: map[[sha256.Size]byte]Identity{}, certificates: map[string]Identity{}}}
	p.eachPair(root, "names, each with a colon and its entry below", p.readEntry)
	if len(p.faults) > 0 {
		return nil, errors.Join(p.faults...)
	}

	slices.SortFunc(p.table.patterns, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return p.table, nil
}

// parseYAML returns the top node of a file as editors and shells leave it.
func parseYAML(data []byte) (*yaml.Node, error) {
	lines, err := settings.CleanYAML(data)
	if err != nil {
		return nil, errors.New(quoted.ReplaceAllString(err.Error(), "the text"))
	}

	// A file is empty for a moment while it is saved. That must not lock everybody out.
	text := strings.ReplaceAll(strings.Join(lines, "\n"), "\u00a0", " ") // as pasted from a web page
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the file has no entries; write {} to admit nobody")
	}

	// `distgear token >> FILE` adds entries to a file that has admitted nobody so far.
	if before, entries, _ := strings.Cut(text, "{}\n"); strings.Trim(before, "-\n") == "" && strings.Trim(entries, ".\n") != "" {
		text = before + "\n" + entries
	}

	root := new(yaml.Node)
	if err := yaml.Load([]byte(text), root); err != nil {
		return nil, explainSyntax(lines, err)
	}
	if root.Kind == yaml.DocumentNode && len(root.Content) > 0 {
		root = root.Content[0]
	}
	return root, nil
}

// explainSyntax names the usual causes of an error of the YAML parser.
func explainSyntax(lines []string, err error) error {
	for i, line := range lines {
		switch {
		case strings.Contains(line, "\x00"):
			return fmt.Errorf("line %d: the file continues in UTF-16, as after >> in Windows PowerShell: add the entry with an editor", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("line %d: remove the ``` of Markdown", i+1)
		case bareStar.MatchString(line):
			return fmt.Errorf("line %d: a value that begins with * needs quotes: %w", i+1, err)
		}
	}
	return fmt.Errorf("it is not YAML: %w", err)
}

type parser struct {
	table  *Table
	faults []error
}

func (p *parser) fault(at *yaml.Node, format string, args ...any) {
	p.faults = append(p.faults, fmt.Errorf("line %d: %s", max(at.Line, 1), fmt.Sprintf(format, args...)))
}

// eachPair visits a mapping, whose keys must differ. wanted describes the mapping in a fault.
func (p *parser) eachPair(n *yaml.Node, wanted string, visit func(key, value *yaml.Node)) {
	if n.Kind != yaml.MappingNode {
		p.fault(n, "want %s", wanted)
		return
	}

	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, lower := pair[0], strings.ToLower(pair[0].Value)
		if line, ok := lines[lower]; ok {
			p.fault(key, "%q already appears in line %d", key.Value, line)
			continue
		}
		lines[lower] = key.Line
		visit(key, pair[1])
	}
}

// values returns the texts of a scalar or of a list of scalars.
func (p *parser) values(n *yaml.Node) (texts []string) {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}

	for _, item := range items {
		text := strings.TrimSpace(item.Value)
		if item.Kind != yaml.ScalarNode || item.Tag == "!!null" || text == "" {
			p.fault(item, "want a value or a list of values, written out")
			continue
		}
		texts = append(texts, text)
	}
	return texts
}

// words is values for names and patterns, which commas may separate.
func (p *parser) words(n *yaml.Node) (words []string) {
	for word := range strings.SplitSeq(strings.Join(p.values(n), ","), ",") {
		if strings.Count(word, "*") > 1 {
			p.fault(n, "%q has more than one *", word)
		} else if word = strings.TrimFunc(word, isPadding); word != "" {
			words = append(words, word)
		}
	}
	return words
}

// isPadding reports whether a character around a name is no part of it: a space, an invisible
// character, or a typographic quote. A name that kept it would match nothing, and an entry with
// `may: nothing` would silently leave its certificate admitted.
func isPadding(r rune) bool {
	return unicode.In(r, unicode.White_Space, unicode.Cf, unicode.Pi, unicode.Pf) || r == '„' || r == '‚'
}

func (p *parser) readEntry(name, entry *yaml.Node) {
	id, faults := Identity{Name: name.Value}, len(p.faults)
	var may, tokens, certificates []string
	p.eachPair(entry, "may, and token or certificate, indented below the name", func(key, value *yaml.Node) {
		switch strings.ToLower(key.Value) {
		case "may":
			may = p.words(value)
			var err error
			if id.Rights, err = ParseRights(may); err != nil {
				p.fault(value, "%v", err)
			}
		case "token", "tokens":
			tokens = append(tokens, p.values(value)...)
		case "certificate", "certificates":
			certificates = append(certificates, p.words(value)...)
		case "node", "nodes":
			id.Nodes = append(id.Nodes, p.words(value)...)
		case "limits":
			id.Limits = p.readLimits(value)
		default:
			p.fault(key, "the key is none of may, token, certificate, nodes, limits")
		}
	})

	switch {
	case len(p.faults) > faults:
	case id.Name == "" || len(id.Name) > maxName:
		p.fault(name, "a name has 1 to %d bytes", maxName)
	case len(may) == 0:
		p.fault(name, "%q has no rights: add `may: look`, for example", id.Name)
	case len(tokens)+len(certificates) == 0:
		p.fault(name, "%q has neither a token nor a certificate", id.Name)
	case len(id.Nodes) > 0 && !id.May(Join):
		p.fault(name, "%q has nodes, but may not join", id.Name)
	}

	for _, token := range tokens {
		p.addToken(name, id, token)
	}
	for _, pattern := range certificates {
		p.addCertificate(name, id, strings.ToLower(pattern))
	}
}

func (p *parser) readLimits(n *yaml.Node) (l Limits) {
	fields := map[string]*int64{"rate": &l.Rate, "requests": &l.Requests, "streams": &l.Streams, "hourly": &l.Hourly}
	p.eachPair(n, "limits such as `{rate: 100, hourly: 1GiB}`", func(key, value *yaml.Node) {
		field := fields[strings.ToLower(key.Value)]
		var err error
		switch field {
		case nil:
			if key.Value != "" && unicode.IsDigit(rune(key.Value[0])) { // YAML has split {rate: 5,000}
				p.fault(key, "write a number without commas")
			} else {
				p.fault(key, "the limit is none of rate, requests, streams, hourly")
			}
			return
		case &l.Hourly:
			*field, err = bytesize.Parse(value.Value)
		default:
			*field, err = strconv.ParseInt(strings.NewReplacer("_", "", " ", "").Replace(value.Value), 10, 32)
		}
		if err != nil || *field <= 0 {
			p.fault(value, "%s: want a whole number above zero or, for hourly, a size such as 1GiB", key.Value)
		}
	})
	return l
}

// ParseRights returns the rights that words name, with those that they include.
func ParseRights(words []string) (r Right, err error) {
	for word := range strings.FieldsSeq(strings.ToLower(strings.Join(words, " "))) {
		switch i := slices.Index(rightNames(), word); {
		case word == "nothing":
		case word == "hub":
			r |= All
		case word == "operate":
			r |= Look | Raise | Operate
		case word == "upload":
			r |= Join | Upload
		case i >= 0:
			r |= 1 << i
		default:
			return 0, fmt.Errorf("%q is none of %s, nothing", word, strings.Join(rightNames(), ", "))
		}
	}
	return r, nil
}

func (p *parser) addToken(at *yaml.Node, id Identity, token string) {
	sum := sha256.Sum256([]byte(token))
	if digits, hashed := strings.CutPrefix(strings.ToLower(token), hashPrefix); hashed {
		decoded, err := hex.DecodeString(strings.TrimSpace(digits))
		if err != nil || len(decoded) != len(sum) {
			p.fault(at, "a token of %q: want 64 hexadecimal digits after %s", id.Name, hashPrefix)
			return
		}
		copy(sum[:], decoded)
	} else if len(token) < minToken {
		p.fault(at, "a token of %q is shorter than %d characters; `distgear token` makes one", id.Name, minToken)
	}

	if other, ok := p.table.tokens[sum]; ok && other.Name != id.Name {
		p.fault(at, "%q has the same token as %q", id.Name, other.Name)
	}
	p.table.tokens[sum] = id
}

func (p *parser) addCertificate(at *yaml.Node, id Identity, pattern string) {
	if other, ok := p.table.certificates[pattern]; ok && other.Name != id.Name {
		p.fault(at, "%q has the same certificate as %q", id.Name, other.Name)
	}
	p.table.certificates[pattern] = id

	if strings.Contains(pattern, "*") {
		p.table.patterns = append(p.table.patterns, pattern)
	}
}
