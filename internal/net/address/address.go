// Package address parses and checks the settings by which users reach or secure a hub: the
// addresses of NATS servers, the address to listen on, and the token.
//
//	servers, err := address.Servers("nats://h1:4222, nats://h2:4222")
//	host, port, err := address.Listen("0.0.0.0:4222")
//	token, err := address.Token(os.Getenv("DISTGEAR_TOKEN"))
//	log.Print(address.Redact(urls)) // without passwords
//
// Both the NATS server and its client understand every value that is accepted. An error quotes the
// value, and says what is wrong and what to write instead; it never contains a password or a token.
// The package resolves no names and opens no connections.
package address

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// defaultPorts maps the URL schemes of NATS to their default ports.
var defaultPorts = map[string]string{"nats": "4222", "tls": "4222", "ws": "80", "wss": "443"}

// Servers parses a list of addresses of NATS servers, separated by commas, white space or both. An
// address may omit "nats://" and the port.
func Servers(list string) ([]*url.URL, error) {
	var all []*url.URL
	var faults []error
	for _, text := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		u, err := parseServer(text)
		if err != nil {
			shown := Redact(text)
			if shown == text && strings.Contains(list, "@") { // text may be a part of a password
				shown, err = Redact(list), errPassword
			}
			faults = append(faults, fmt.Errorf("NATS address %q: %w", shown, err))
			continue
		}
		all = append(all, u)
	}

	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%q has no address of a NATS server: want nats://host:port, as the hub says when it starts", Redact(list))
	}
	if i := slices.IndexFunc(all, func(u *url.URL) bool { return isWebSocket(u) != isWebSocket(all[0]) }); i > 0 {
		return nil, fmt.Errorf("NATS addresses %s: some are websockets (ws, wss) and others are not: use one kind", Redact(list))
	}
	return all, nil
}

func isWebSocket(u *url.URL) bool { return strings.HasPrefix(u.Scheme, "ws") }

var errPassword = errors.New("cannot be read: in a user's name or password write %2C for a comma, %20 for a blank, %40 for @, %3A for a colon and %2F for a slash")

// parseServer parses the address of one server.
func parseServer(text string) (*url.URL, error) {
	scheme, rest, has := strings.Cut(text, "://")
	if !has {
		scheme, rest = "nats", text
	}
	scheme = strings.ToLower(scheme)
	if defaultPorts[scheme] == "" {
		return nil, errors.New("want nats://host:port, as the hub says when it starts")
	}

	rest, _, _ = strings.Cut(rest, "?")
	user, host := "", rest
	if i := strings.LastIndexByte(rest, '@'); i >= 0 {
		user, host = rest[:i+1], rest[i+1:]
	}
	path := ""
	if i := strings.IndexByte(host, '/'); i >= 0 {
		host, path = host[:i], host[i:]
	}
	if path != "" && path != "/" && !strings.HasPrefix(scheme, "ws") {
		return nil, fmt.Errorf("it ends with %q: want nats://host:port", path)
	}

	host, err := withPort(host, defaultPorts[scheme])
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(scheme + "://" + user + strings.ReplaceAll(strings.ReplaceAll(host, "%25", "%"), "%", "%25") + path)
	if err != nil { // the text of err may contain the password
		return nil, errPassword
	}
	return u, nil
}

// withPort checks host:port, and adds the port when it is missing.
func withPort(text, port string) (string, error) {
	var host string
	switch {
	case strings.HasPrefix(text, "["):
		end := strings.IndexByte(text, ']')
		if end < 0 {
			return "", errors.New("a bracket is not closed: want [::1]:4222")
		}
		host = text[1:end]
		rest := text[end+1:]
		if rest != "" && rest[0] != ':' {
			return "", fmt.Errorf("%q follows the bracket: want [::1]:4222", rest)
		}
		if rest = strings.TrimPrefix(rest, ":"); rest != "" {
			port = rest
		}
		if ip, _, _ := strings.Cut(host, "%"); net.ParseIP(ip) == nil {
			return "", fmt.Errorf("%q is not an IPv6 address", host)
		}
	case strings.Count(text, ":") > 1:
		return "", errors.New("an IPv6 address must be in brackets: want [::1]:4222")
	default:
		var p string
		if host, p, _ = strings.Cut(text, ":"); p != "" {
			port = p
		}
		if strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"<>\^{}|%`+"`", r) }) {
			return "", fmt.Errorf("%q is not a host name", host)
		}
	}

	if host == "" {
		return "", errors.New("the host is missing: want nats://host:port")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return "", fmt.Errorf("%q is not a port: want a number from 1 to 65535", port)
	}
	return net.JoinHostPort(host, port), nil
}

// Listen parses host:port. An empty host means all addresses of this machine, and port 0 any free
// port.
func Listen(text string) (host string, port int, err error) {
	shown := Redact(text) // it may be the address of a NATS server, with a password
	host, p, err := net.SplitHostPort(strings.TrimSpace(text))
	if err == nil {
		port, err = strconv.Atoi(p)
	}

	switch {
	case err != nil && strings.Count(text, ":") > 1 && !strings.HasPrefix(text, "["):
		return "", 0, fmt.Errorf("address %q: an IPv6 address must be in brackets: want [::1]:4222", shown)
	case err != nil:
		return "", 0, fmt.Errorf("address %q: want host:port, such as 127.0.0.1:4222 or :4222", shown)
	case port < 0 || port > 65535:
		return "", 0, fmt.Errorf("address %q: want host:port, with a port up to 65535", shown)
	}
	return host, port, nil
}

// Redact replaces the user information of each URL in text, a name and password or a token, by
// xxxxx.
func Redact(text string) string {
	parts := strings.Split(text, "://")
	for i, part := range parts {
		if at := strings.LastIndexByte(part, '@'); at >= 0 {
			parts[i] = "xxxxx" + part[at:]
		}
	}
	return strings.Join(parts, "://")
}

// MaxToken is the maximum length of a token, in bytes.
const MaxToken = 4096

// Token returns token without surrounding white space, since a secret written by echo ends with a
// newline. It returns an error if the token cannot be used.
func Token(token string) (string, error) {
	token = strings.TrimSpace(token)
	switch i := strings.IndexFunc(token, unicode.IsControl); {
	case len(token) > MaxToken:
		return "", fmt.Errorf("the token has %d bytes: at most %d can be used", len(token), MaxToken)
	case !utf8.ValidString(token):
		return "", errors.New("the token is not UTF-8: encode it, for example in base64")
	case i >= 0:
		return "", fmt.Errorf("the token has a control character (%q) after %d bytes: it holds more than one line, or is binary; encode it, for example in base64", token[i:i+1], i)
	}
	return token, nil
}
