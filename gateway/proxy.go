package gateway

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// IDs and names may contain slashes, which a path has as %2F. Many proxies decode those when they
// remove a prefix. So a client may write segmentPlaceholder for a segment of the path, and give its
// value in the query parameter segmentParam: one for each placeholder, in their order.
const (
	segmentParam       = "segment"
	segmentPlaceholder = "-"
)

// restoreSegments returns the request with the segments from its query in its path. Routes, rights
// and the audit see only that form.
func restoreSegments(r *http.Request) (*http.Request, *problem) {
	if !strings.Contains(r.URL.RawQuery, segmentParam+"=") {
		return r, nil
	}
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || !q.Has(segmentParam) {
		return r, nil // the route reports a malformed query
	}

	segments, values, placeholders := strings.Split(r.URL.EscapedPath(), "/"), q[segmentParam], 0
	for i, segment := range segments {
		if segment != segmentPlaceholder {
			continue
		}
		if placeholders++; placeholders <= len(values) {
			segments[i] = url.PathEscape(values[placeholders-1])
		}
	}
	switch {
	case placeholders != len(values):
		return r, badRequest(fmt.Sprintf("the query has %s %d times, and the path has %q %d times", segmentParam, len(values), segmentPlaceholder, placeholders))
	case slices.ContainsFunc(values, func(v string) bool { return v == "" || v == "." || v == ".." }):
		return r, badRequest(segmentParam + ` is empty, "." or ".."`)
	}

	q.Del(segmentParam)
	u := *r.URL
	u.RawPath, u.RawQuery = strings.Join(segments, "/"), q.Encode()
	u.Path, _ = url.PathUnescape(u.RawPath) // each segment is escaped correctly

	r = r.WithContext(r.Context()) // copy: the caller's middleware still uses the original
	r.URL = &u
	return r, nil
}

// locationOf returns the value of a Location header for the gateway's path with the given segments.
// Under a prefix it has that prefix, and no escaped slash that a proxy could decode.
func locationOf(r *http.Request, segments ...string) string {
	prefix := prefixOf(r)
	moves := prefix != "" && slices.ContainsFunc(segments, func(s string) bool { return strings.Contains(s, "/") })

	path, moved := []string{prefix}, url.Values{}
	for _, segment := range segments {
		if moves && (segment == segmentPlaceholder || strings.Contains(segment, "/")) {
			moved.Add(segmentParam, segment)
			segment = segmentPlaceholder
		}
		path = append(path, url.PathEscape(segment))
	}

	if moves {
		return strings.Join(path, "/") + "?" + moved.Encode()
	}
	return strings.Join(path, "/")
}

// plainPath matches an escaped path that a client cannot take for another host or a query.
var plainPath = regexp.MustCompile(`^(/[\w.~%!$&'()*+;=:@-]+)*$`)

// prefixOf returns the prefix that was removed from the path of a request, without a final slash:
// what a proxy names in X-Forwarded-Prefix, followed by what http.StripPrefix has removed.
func prefixOf(r *http.Request) string {
	prefix := strings.TrimSuffix(r.Header.Get("X-Forwarded-Prefix"), "/")

	if original, err := url.ParseRequestURI(r.RequestURI); err == nil {
		segments := strings.Split(original.EscapedPath(), "/")
		if removed := len(segments) - strings.Count(r.URL.EscapedPath(), "/"); removed > 0 {
			prefix += strings.Join(segments[:removed], "/")
		}
	}

	if !plainPath.MatchString(prefix) {
		return ""
	}
	return prefix
}
