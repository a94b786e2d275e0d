package distgear

import (
	"net/netip"
	"strings"
)

const (
	maxHostBytes = 63                                 // of the host name within a node name
	nameAlphabet = "0123456789abcdefghjkmnpqrstvwxyz" // Crockford's base 32: no look-alikes
	fallbackHost = "node"                             // if nothing of the host name can be used

	// With a million nodes of one host name, the chance of any collision is 1 in 2,000.
	nameBits = 50
	charBits = 5
)

// defaultNodeName returns a name for a node that was not given one: the host name, and 50 random
// bits as ten characters. The suffix is needed because a host may run several nodes, and containers
// may all have the same host name.
//
// Letters and digits are kept, and so are '-', '_' and '.' between them. The domain is dropped, and
// each run of other characters becomes one '-'.
func defaultNodeName(host string, random uint64) string {
	if _, err := netip.ParseAddr(host); err != nil { // an IP address has no domain to drop
		host, _, _ = strings.Cut(host, ".")
	}

	var name strings.Builder
	for _, part := range strings.FieldsFunc(host, forbiddenInName) {
		if part = strings.Trim(part, "-_."); part == "" {
			continue
		}
		if name.Len() > 0 {
			name.WriteByte('-')
		}
		name.WriteString(part)
	}

	host = name.String()
	if len(host) > maxHostBytes {
		host = strings.TrimRight(host[:maxHostBytes], "-_.")
	}
	if host == "" {
		host = fallbackHost
	}

	suffix := make([]byte, 0, nameBits/charBits)
	for range cap(suffix) {
		suffix = append(suffix, nameAlphabet[random%uint64(len(nameAlphabet))])
		random >>= charBits
	}
	return host + "-" + string(suffix)
}

// forbiddenInName reports whether a node's name must not contain c.
func forbiddenInName(c rune) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_', c == '.':
		return false
	}
	return true
}
