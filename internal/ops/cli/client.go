package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

const defaultGateway = "http://127.0.0.1:8422"

// client sends requests to a gateway. Its errors carry an exit code.
type client struct {
	base, token string
	getTimeout  time.Duration // limits GET requests other than streams
	verbatim    bool          // the output is for programs: do not escape strings
	http        *http.Client
	certs       *certs.Set   // nil: the system's authorities, and no certificate
	sawNATS     *atomic.Bool // the server sent the greeting of NATS
	onWithheld  func()       // if set, it is called for each answer whose values the gateway has left out
	ownGateway  bool         // the gateway runs in this command, for a program's directory

	// alternatives has a client for each gateway, if the user has named several. This client then only
	// passes requests on, and its base is their list.
	alternatives []*client
}

// gatewayURLs returns the URLs of the gateways that the flags or the environment name.
func (a *app) gatewayURLs() (urls []string, err error) {
	named := cmp.Or(a.namedGateways(), gateway.DefaultAddr)
	for _, address := range settings.SplitList(named) {
		base, err := a.gatewayURL(address)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(urls, base) {
			urls = append(urls, base)
		}
	}
	if len(urls) == 0 {
		return nil, command.Errorf(command.Usage, "%q is not a gateway URL, such as %s", named, defaultGateway)
	}
	return urls, nil
}

// gatewayURL returns the URL for the address of one gateway.
func (a *app) gatewayURL(base string) (string, error) {
	switch {
	case strings.Contains(base, "://"):
	case a.wantsTLS() || readLogin("https://"+strings.TrimRight(base, "/")) != login{}:
		base = "https://" + base
	default:
		base = "http://" + base
	}

	u, err := url.Parse(base)
	if err == nil && (u.Scheme == "nats" || u.Scheme == "tls") {
		return "", command.Errorf(command.Usage, "%s is where nodes join, not a gateway: give the URL that the hub printed as its gateway, such as %s", base, defaultGateway)
	}
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", command.Errorf(command.Usage, "%s is not a gateway URL, such as %s", base, defaultGateway)
	}
	if u.Scheme == "http" && a.wantsTLS() && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return "", command.Errorf(command.Usage, "TLS is set, but %s would get the token in the clear: give --gateway with https://", base)
	}
	return strings.TrimRight(base, "/"), nil
}

var tlsKey = regexp.MustCompile(`(?im)^\s*tls\s*[:=]`)

// wantsTLS reports whether TLS is set, be it in a distgear.yaml that a fault makes unreadable.
func (a *app) wantsTLS() bool {
	if new(settings.Settings).Fill(distgear.ConfigFile) != nil {
		data, _ := os.ReadFile(distgear.ConfigFile)
		if lines, _ := settings.CleanYAML(data); slices.ContainsFunc(lines, tlsKey.MatchString) {
			return true
		}
	}
	return a.resolveSettings().TLS != ""
}

// newClient returns a client for the gateways or the program that the user has named.
func (a *app) newClient() (*client, error) {
	if a.dir != "" && a.gateway != "" {
		return nil, command.Errorf(command.Usage, "give either --dir or --gateway")
	}
	program, err := a.findProgram(a.ctx, a.namedGateways())
	if err != nil {
		return nil, err
	}
	if program != nil {
		return a.newProgramClient(program)
	}

	urls, err := a.gatewayURLs()
	if err != nil {
		return nil, err
	}
	all := make([]*client, len(urls))
	for i, base := range urls {
		if all[i], err = a.newGatewayClient(base); err != nil {
			return nil, err
		}
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return &client{base: strings.Join(urls, ","), getTimeout: defaultGetTimeout, verbatim: a.JSON, alternatives: all}, nil
}

// newGatewayClient returns a client for one gateway. Its credentials are from the flags, the
// environment, the login or distgear.yaml, in this order.
func (a *app) newGatewayClient(base string) (_ *client, err error) {
	fallback := readLogin(base)
	if s := a.resolveSettings(); fallback == (login{}) {
		fallback = login{s.Token, s.TLS}
	}

	var set *certs.Set
	if dir := cmp.Or(a.TLS, os.Getenv("DISTGEAR_TLS"), fallback.TLS); dir != "" {
		if set, err = certs.Open(dir, slog.New(slog.NewTextHandler(a.Errs, nil))); err != nil {
			return nil, command.Errorf(command.Usage, "%w", err)
		}
	}

	c := a.newPlainClient(base, set)
	c.token = strings.TrimSpace(cmp.Or(a.Token, os.Getenv("DISTGEAR_TOKEN"), fallback.Token))
	return c, nil
}

// newPlainClient returns a client without a token. set may be nil.
func (a *app) newPlainClient(base string, set *certs.Set) *client {
	c := &client{base: base, getTimeout: defaultGetTimeout, verbatim: a.JSON, certs: set, sawNATS: new(atomic.Bool)}
	c.onWithheld = func() {
		if !a.lacksValues.Swap(true) {
			a.PrintNote("values are omitted: you have the observe right, but not the look right")
		}
	}

	var secure *tls.Config
	if set != nil {
		secure = set.Client()
	}
	c.http = &http.Client{Transport: &http.Transport{
		TLSClientConfig: secure,
		Proxy:           http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: 10 * time.Second,
		DisableKeepAlives: true, // a command sends few requests, and must leave no connection open
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &natsDetectingConn{Conn: conn, sawNATS: c.sawNATS}, nil
		},
	}}
	return c
}

// natsDetectingConn detects that the user gave a hub's NATS address as the gateway's URL. A NATS
// server sends an INFO line as soon as a client connects.
type natsDetectingConn struct {
	net.Conn

	sawNATS  *atomic.Bool
	readOnce bool
}

// Read implements net.Conn.
func (c *natsDetectingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.readOnce && bytes.HasPrefix(b[:n], []byte("INFO {")) {
		c.sawNATS.Store(true)
		return 0, errors.New("a NATS server responded")
	}
	c.readOnce = true
	return n, err
}

// problem is the gateway's error response (RFC 9457).
type problem struct {
	Type    string `json:"type"`
	Title   string `json:"title"`
	Status  int    `json:"status"`
	Detail  string `json:"detail"`
	Outcome string `json:"outcome"`
	Run     string `json:"run"`
}

// err converts the problem into an error with advice for the user and an exit code.
func (p *problem) err() error {
	text := cmp.Or(p.Detail, p.Title, http.StatusText(p.Status))
	slug := p.Type[strings.LastIndex(p.Type, "#")+1:]
	switch slug {
	case "unauthorized":
		text = "the gateway requires a token: give --token or DISTGEAR_TOKEN, or use `distgear login`"
		if _, ofCertificate, ok := strings.Cut(p.Detail, "; "); ok {
			text += "\n" + ofCertificate
		}
	case "forbidden":
		text += ": ask from the gateway's machine, or start it with a token"
	case "unknown-event":
		if !strings.Contains(text, "is an action") { // a node does handle that name, so the hint would mislead
			text += "\n`distgear nodes` shows what the live nodes handle"
		}
	case "unknown-run":
		text += "\n`distgear runs list` shows what the nodes remember"
	case "unknown-executor":
		text += "\n`distgear executors` lists the existing ones"
	case "unknown-task":
		text += "\n`distgear tasks EXECUTOR` lists those that are known"
	case "unknown-schedule":
		text += "\n`distgear schedules` lists the existing ones"
	case "not-ready":
		return command.Errorf(command.Failed, "%w: %s", errNotReady, text)
	case "over-limit", "overloaded", "unavailable", "stopping":
		text += ": try again later"
	}

	// The command sends only what the gateway of its own release knows.
	for _, unknown := range []string{"unknown query parameter ", "unknown member ", "no such path;"} {
		if strings.HasPrefix(p.Detail, unknown) {
			text += "\nthe gateway may be from an earlier release than this command: if so, upgrade it"
		}
	}

	code := command.Failed
	if slug == "bad-request" {
		return command.Errorf(command.Usage, "%s", text)
	}
	switch p.Outcome {
	case "never ran":
		code = command.NeverRan
	case "unknown":
		code = command.Unknown
		if p.Run != "" {
			text += "\n`distgear runs show " + show.ShellQuote(p.Run) + "` shows the details"
		}
	}
	if slug == "wrong-input" {
		return command.Errorf(code, "%w", wrongInputError(text))
	}
	return command.Errorf(code, "%s", text)
}

// wrongInputError is the gateway's reason for refusing an input or the value of a signal.
type wrongInputError string

func (e wrongInputError) Error() string { return string(e) }

// adviseLenient adds advice to err if --lenient would avoid the error. Only commands that have the
// flag call it.
func adviseLenient(err error, advice string) error {
	reason, _ := errors.AsType[wrongInputError](err)
	if !strings.Contains(string(reason), "unknown field") && !strings.Contains(string(reason), "no input was given") {
		return err
	}
	return fmt.Errorf("%w\n%s", err, advice)
}

// do sends a request and returns the response, whose body the caller must close. A status of
// 400 or above is returned as an error.
func (c *client) do(ctx context.Context, method, path string, body []byte, accept string) (*http.Response, error) {
	return c.send(ctx, method, path, body, nil, accept)
}

// send is do for a request that may have a file in place of its body. A file cannot be sent twice, so the path must then
// be one that no proxy changes: see moveSlashesToQuery.
func (c *client) send(ctx context.Context, method, path string, body []byte, file io.Reader, accept string) (*http.Response, error) {
	c, err := c.choose(ctx)
	if err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, method, c.base+path, cmp.Or[io.Reader](file, bytes.NewReader(body)))
	if err != nil {
		return nil, command.Errorf(command.Usage, "%w", err)
	}

	if file != nil {
		req.Header.Set("Content-Type", "application/jsonl")
	} else if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if u, err := user.Current(); err == nil {
		req.Header.Set("Distgear-By", u.Username)
	}
	if accept != "" {
		req.Header.Set("Accept", accept)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}

	res, err := cmp.Or(c.http, http.DefaultClient).Do(req)
	switch {
	case ctx.Err() != nil:
		if res != nil {
			_ = res.Body.Close()
		}
		return nil, context.Cause(ctx)

	case err != nil:
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		if other := c.wrongProtocolError(err); other != nil {
			return nil, other
		}
		// Unless dialling failed, a request that changes state may have taken effect.
		if op, ok := errors.AsType[*net.OpError](err); method != http.MethodGet && (!ok || op.Op != "dial") {
			return nil, command.Errorf(command.Unknown, "%s did not respond: %w", c.base, err)
		}
		return nil, command.Errorf(command.Unreachable, "no hub responds at %s: start one with `distgear hub`, or say where it is with --gateway (%w)", c.base, err)

	case res.StatusCode >= 400:
		defer res.Body.Close()
		p := problem{Status: res.StatusCode}
		b, _ := io.ReadAll(io.LimitReader(res.Body, 1<<20)) // use whatever part arrived
		if strings.Contains(string(b), "HTTP request to an HTTPS server") {
			return nil, command.Errorf(command.Unreachable, "%s %w: give --gateway with https://, and --tls or DISTGEAR_TLS a directory with the cluster's ca.crt", c.base, errRequiresTLS)
		}
		if json.Unmarshal(b, &p) != nil || p.Type == "" {
			return nil, command.Errorf(command.Unreachable, "%s responds with %s, but is not a DistGear gateway", c.base, res.Status)
		}
		if res.StatusCode == http.StatusUnauthorized && c.token != "" {
			return nil, command.Errorf(command.NeverRan, "the gateway rejected this token: give another with --token or DISTGEAR_TOKEN")
		}
		if why := c.certs.ExplainAnonymous(); res.StatusCode == http.StatusUnauthorized && why != "" {
			return nil, command.Errorf(command.NeverRan, "%w\n%s", p.err(), why)
		}
		if other, ok := moveSlashesToQuery(path); ok && strings.HasSuffix(p.Type, "#not-found") {
			// A proxy has decoded the slashes.
			return c.do(ctx, method, other, body, accept)
		}
		return nil, p.err()
	}

	if res.Header.Get("Distgear-Withheld") != "" && c.onWithheld != nil {
		c.onWithheld()
	}
	return res, nil
}

// moveSlashesToQuery returns a path whose segments with slashes are in the query parameter "segment".
// It returns false if there are none.
func moveSlashesToQuery(target string) (string, bool) {
	path, query, _ := strings.Cut(target, "?")
	if !strings.Contains(path, "%2F") {
		return "", false
	}

	segments := strings.Split(path, "/")
	for i, escaped := range segments {
		if value, _ := url.PathUnescape(escaped); value == "-" || strings.Contains(value, "/") {
			segments[i], query = "-", query+"&segment="+url.QueryEscape(value)
		}
	}
	return strings.Join(segments, "/") + "?" + strings.TrimPrefix(query, "&"), true
}

// wrongProtocolError returns an error if err shows that the server speaks another protocol, and
// nil otherwise. Such a request has had no effect.
func (c *client) wrongProtocolError(err error) error {
	switch text := err.Error(); {
	case c.sawNATS != nil && c.sawNATS.Load():
		return command.Errorf(command.Unreachable, "%s speaks NATS: nodes join a hub there (DISTGEAR_HUB). The hub's gateway has another port, which it printed when it started: give that with --gateway, such as %s", c.base, defaultGateway)
	case strings.Contains(text, "server gave HTTP response to HTTPS client"):
		return command.Errorf(command.Unreachable, "%s speaks HTTP without TLS: give --gateway with http://", c.base)
	case strings.Contains(text, "tls: ") && strings.Contains(text, "certificate"):
		if c.certs == nil {
			return command.Errorf(command.Unreachable, "%s: %w\ngive --tls or DISTGEAR_TLS a directory with the cluster's ca.crt", c.base, err)
		}
		return command.Errorf(command.Unreachable, "%s: %w", c.base, c.certs.Explain(err))
	case strings.Contains(text, "malformed HTTP"):
		return command.Errorf(command.Unreachable, "%s does not speak HTTP: it is not a DistGear gateway", c.base)
	}
	return nil
}

// errRequiresTLS means that a request without TLS has reached a gateway with TLS.
var errRequiresTLS = errors.New("requires TLS")

// defaultGetTimeout is the value of client.getTimeout for all commands.
const defaultGetTimeout = 15 * time.Second

// call sends in as JSON, unless it is nil, and decodes the response into out.
func (c *client) call(ctx context.Context, method, path string, in, out any) error {
	if method == http.MethodGet {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.getTimeout, command.Errorf(command.Unreachable, "%s does not respond: is it frozen? Ask another hub, with --gateway", c.base))
		defer cancel()
	}

	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return command.Errorf(command.Usage, "%w", err)
		}
	}

	res, err := c.do(ctx, method, path, body, "")
	if err != nil {
		return err
	}
	defer res.Body.Close()

	if err := json.NewDecoder(res.Body).Decode(out); err != nil {
		return c.truncatedError(ctx, err)
	}
	c.escapeForTerminal(out)
	return nil
}

// raise posts an event and returns the undecoded response. A nil input is sent as an empty body
// with a Content-Type, which the gateway treats as missing input rather than as null.
func (c *client) raise(ctx context.Context, path string, input []byte) (out []byte, status int, err error) {
	if input == nil {
		input = []byte{}
	}

	res, err := c.do(ctx, http.MethodPost, path, input, "")
	if err != nil {
		return nil, 0, err
	}
	defer res.Body.Close()

	if out, err = io.ReadAll(res.Body); err != nil {
		if ctx.Err() != nil {
			return nil, 0, context.Cause(ctx)
		}
		return nil, 0, command.Errorf(command.Unknown, "the response from %s was cut short: %w", c.base, err)
	}
	return bytes.TrimSpace(out), res.StatusCode, nil
}

// truncatedError returns the error for a response that ended early.
func (c *client) truncatedError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return command.Errorf(command.Unreachable, "the response from %s was cut short: %w", c.base, err)
}

// streamEvent is a server-sent event.
type streamEvent struct {
	name, data string
}

// stream yields the server-sent events at path until the server ends the stream.
func (c *client) stream(ctx context.Context, path string) iter.Seq2[streamEvent, error] {
	return c.streamOf(ctx, http.MethodGet, path, nil)
}

// streamOf is stream for any request.
func (c *client) streamOf(ctx context.Context, method, path string, body []byte) iter.Seq2[streamEvent, error] {
	return func(yield func(streamEvent, error) bool) {
		res, err := c.do(ctx, method, path, body, "text/event-stream")
		if err != nil {
			yield(streamEvent{}, err)
			return
		}
		defer res.Body.Close()

		var e streamEvent
		r := bufio.NewReader(res.Body)
		for {
			text, err := r.ReadString('\n')
			if err != nil {
				if !errors.Is(err, io.EOF) || text != "" || e.data != "" {
					yield(streamEvent{}, c.truncatedError(ctx, err))
				}
				return
			}

			text = strings.TrimRight(text, "\r\n")
			field, value, _ := strings.Cut(text, ":")
			value = strings.TrimPrefix(value, " ")
			switch {
			case text == "":
				if e.data != "" && !yield(e, nil) {
					return
				}
				e = streamEvent{}
			case field == "event":
				e.name = value
			case field == "data":
				e.data += value
			}
		}
	}
}

// streamValues yields the decoded data of the events that have one of the given names. An
// "error" event ends the sequence with an error.
func streamValues[T any](ctx context.Context, c *client, path string, names ...string) iter.Seq2[T, error] {
	return decodeEvents[T](c, c.stream(ctx, path), names...)
}

// decodeEvents is streamValues for any stream.
func decodeEvents[T any](c *client, events iter.Seq2[streamEvent, error], names ...string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var zero T
		for e, err := range events {
			var v T
			switch {
			case err != nil:
			case e.name == "error":
				var p problem
				if err = json.Unmarshal([]byte(e.data), &p); err == nil {
					err = p.err()
				}
			case !slices.Contains(names, e.name):
				continue
			default:
				if err = json.Unmarshal([]byte(e.data), &v); err != nil {
					err = fmt.Errorf("the gateway sent a response that this version does not understand: %w", err)
				}
			}
			if err != nil {
				yield(zero, err)
				return
			}

			c.escapeForTerminal(&v)
			if !yield(v, nil) {
				return
			}
		}
	}
}
