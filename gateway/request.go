package gateway

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/userjson"
)

// parseQuery parses the request's query and refuses parameters other than names, so that a
// misspelt parameter cannot silently change the meaning of a request.
func parseQuery(r *http.Request, names ...string) (url.Values, *problem) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("the query is malformed: " + err.Error())
	}

	for name := range q {
		if !slices.Contains(names, name) {
			return nil, badRequest(fmt.Sprintf("unknown query parameter %q", name))
		}
	}
	return q, nil
}

// boolParam parses a boolean query parameter. A parameter without a value is true.
func boolParam(q url.Values, name string) (bool, *problem) {
	if !q.Has(name) || q.Get(name) == "" {
		return q.Has(name), nil
	}

	on, err := strconv.ParseBool(q.Get(name))
	if err != nil {
		return false, badRequest(name + "=" + q.Get(name) + " is neither true nor false")
	}
	return on, nil
}

// strictParam parses the query parameter "strict".
func strictParam(q url.Values) (strictness, *problem) {
	if !q.Has("strict") {
		return refuseMisspelt, nil
	}
	strict, p := boolParam(q, "strict")
	if strict {
		return refuseUnknown, p
	}
	return refuseNone, p
}

// limitParam parses the query parameter "limit", the maximum length of a list.
func limitParam(q url.Values) (int, *problem) {
	if !q.Has("limit") {
		return defaultLimit, nil
	}

	limit, err := strconv.Atoi(q.Get("limit"))
	if err != nil || limit < 1 || limit > maxLimit {
		return 0, badRequest(fmt.Sprintf("limit=%s is not from 1 to %d", q.Get("limit"), maxLimit))
	}
	return limit, nil
}

// readBody reads the whole request body, and decompresses it if necessary. Config.MaxBody
// limits the size and Config.Read the time.
func (h *handler) readBody(w http.ResponseWriter, r *http.Request) ([]byte, *problem) {
	sent := http.MaxBytesReader(w, r.Body, h.cfg.MaxBody)
	var body []byte
	var err error
	switch encoding := strings.ToLower(strings.Join(r.Header.Values("Content-Encoding"), ",")); strings.TrimSpace(encoding) {
	case "", "identity":
		body, err = io.ReadAll(sent)
	case "gzip", "x-gzip":
		body, err = h.gunzip(sent)
	default:
		w.Header().Set("Accept-Encoding", "gzip")
		return nil, refusal(http.StatusUnsupportedMediaType, "unsupported-body", fmt.Sprintf("Content-Encoding %q is not read here: send the body as it is, or gzip", encoding))
	}

	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, refusal(http.StatusRequestEntityTooLarge, "too-large", fmt.Sprintf("the body is larger than %d bytes", h.cfg.MaxBody))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, refusal(http.StatusRequestTimeout, "slow-body", fmt.Sprintf("the body did not arrive within %v", h.cfg.Read))
	}
	if err != nil {
		return nil, badRequest("the body could not be read: " + err.Error())
	}

	if p := visitOf(r).account.charge(len(body)); p != nil {
		return nil, p
	}

	// Clear the deadline: from now on, a read of the connection should end only if the client
	// disconnects.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	return body, nil
}

// gunzip decompresses a body. Config.MaxBody also limits the decompressed size, because a few
// kilobytes can expand to gigabytes.
func (h *handler) gunzip(sent io.Reader) ([]byte, error) {
	z, err := gzip.NewReader(sent)
	if errors.Is(err, io.EOF) { // empty body
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	body, err := io.ReadAll(io.LimitReader(z, h.cfg.MaxBody+1))
	if err == nil && int64(len(body)) > h.cfg.MaxBody {
		err = &http.MaxBytesError{Limit: h.cfg.MaxBody}
	}
	return body, err
}

// optionalJSON returns the single JSON value in body, or nil if the body is empty. It accepts
// the variants that package userjson accepts.
func optionalJSON(body []byte) (json.RawMessage, *problem) {
	text, err := userjson.Text(body)
	switch {
	case errors.Is(err, userjson.ErrEmpty):
		return nil, nil
	case err != nil:
		return nil, badRequest("the body is not JSON: " + err.Error())
	}
	return text, nil
}

// requiredJSON is like optionalJSON, but refuses an empty body.
func requiredJSON(body []byte) (json.RawMessage, *problem) {
	text, p := optionalJSON(body)
	if p == nil && text == nil {
		p = badRequest("the body is not JSON: it is empty")
	}
	return text, p
}

// readObject reads the request body and decodes it with decodeObject.
func (h *handler) readObject(w http.ResponseWriter, r *http.Request, shape string, fields map[string]any) *problem {
	body, p := h.readBody(w, r)
	if p == nil {
		p = decodeObject(body, shape, fields)
	}
	if reason, ok := fields["reason"].(*string); ok {
		visitOf(r).reason = *reason
	}
	return p
}

// readArguments is readObject for a request that takes no query parameters.
func (h *handler) readArguments(w http.ResponseWriter, r *http.Request, shape string, fields map[string]any) *problem {
	if _, p := parseQuery(r); p != nil {
		return p
	}
	return h.readObject(w, r, shape, fields)
}

// readReason reads a request without query parameters whose body is empty or a JSON object.
// If allowed is true, the object may have a "reason"; it may have no other field.
func (h *handler) readReason(w http.ResponseWriter, r *http.Request, allowed bool) (reason string, p *problem) {
	if _, p := parseQuery(r); p != nil {
		return "", p
	}

	body, p := h.readBody(w, r)
	if p == nil {
		body, p = optionalJSON(body)
	}
	if p != nil || body == nil {
		return "", p
	}

	fields := map[string]any{}
	if allowed {
		fields["reason"] = &reason
	}
	p = decodeObject(body, `{"reason": …}`, fields)
	visitOf(r).reason = reason
	return reason, p
}

// decodeObject decodes each field of a JSON object into the pointer that fields has for its
// name. Names must match exactly, and unknown ones are refused. shape describes the expected
// object in the error message.
func decodeObject(body []byte, shape string, fields map[string]any) *problem {
	body, p := requiredJSON(body)
	if p != nil {
		return p
	}

	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil || object == nil {
		return badRequest("the body is not an object " + shape)
	}

	for name, v := range object {
		if fields[name] == nil {
			return badRequest(fmt.Sprintf("unknown member %q", name))
		}
		if err := userjson.Decode(v, fields[name]); err != nil {
			return badRequest(fmt.Sprintf("%s: %v", name, err))
		}
	}
	return nil
}
