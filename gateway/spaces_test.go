package gateway

import (
	"bufio"
	"context"
	"encoding/json"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func (*fake) openSpace(context.Context, string, bool) (*jsonSpace, error) {
	return nil, shared.ErrNoObject
}

type frameJob struct {
	Kind  string
	Frame uint64
}

func writeJobs(t *testing.T, n *distgear.Node, jobs ...frameJob) *space.Space[frameJob] {
	t.Helper()
	s := space.New[frameJob](n, "a/jobs")
	if _, err := s.WriteAll(t.Context(), jobs); err != nil {
		t.Fatal(err)
	}
	return s
}

const jobsPath = "/v1/spaces/a%2Fjobs"

func expectBody(t *testing.T, a answer, want string) {
	t.Helper()
	if a.status != 200 || !strings.Contains(countFromOne(a.body), want) {
		t.Errorf("got %d %s\nwant %s", a.status, a.body, want)
	}
}

// countFromOne returns JSON with IDs and revisions as a process that is alone gives them. At a hub
// they begin at a multiple of 4096.
func countFromOne(body string) string {
	return regexp.MustCompile(`"(id|revision|number)":\d+`).ReplaceAllStringFunc(body, func(field string) string {
		name, digits, _ := strings.Cut(field, ":")
		n, _ := strconv.ParseUint(digits, 10, 53) // a browser could not read a larger one
		return name + ":" + strconv.FormatUint(n%4096, 10)
	})
}

func TestSpaces_ReadWriteAndTake(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		jobs := writeJobs(t, n, frameJob{"render", 9}, frameJob{"mix", 1}, frameJob{"render", 3})
		expectBody(t, do(t, h, "POST", jobsPath+"/entries?ttl=1h", "\ufeff{\"kind\": \"big\",\r\n \"frame\": 18446744073709551615}"), `{"id":4}`)

		for path, want := range map[string]string{
			"/v1/spaces?prefix=a":                 `{"spaces":[{"name":"a/jobs","entries":4,"claimed":0,`,
			"/v1/objects/a%2Fjobs/values":         `{"kind":"space","values":[{"number":1,"value":{"Kind":"render","Frame":9}`,
			jobsPath:                              `{"name":"a/jobs","entries":4,`,
			jobsPath + "/count?match=kind=render": `{"count":2}`,
			jobsPath + "/entries?match=kind=none": `{"entries":[]}`,
			jobsPath + "/entries?match=kind=big":  `"value":{"kind":"big","frame":18446744073709551615},"ttl":`,
			jobsPath + "/entries?limit=1&match=kind=render&match=" + url.QueryEscape("frame>=3"): `{"entries":[{"id":3,"revision":3,"value":{"Kind":"render","Frame":3}}],"more":true}`,
		} {
			expectBody(t, do(t, h, "GET", path, ""), want)
		}

		expectBody(t, do(t, h, "POST", jobsPath+"/take", `{"match": {"kind": "render"}, "limit": 5, "unread": true}`), `{"values":[{"Kind":"render","Frame":9},{"Kind":"render","Frame":3}]}`)
		expectBody(t, do(t, h, "POST", jobsPath+"/take", `{"match": "kind=render", "wait": "1ms", "unread": true}`), `{"values":[]}`)
		expectBody(t, do(t, h, "POST", jobsPath+"/take", `{"unread": true}`), `{"values":[{"Kind":"mix","Frame":1}]}`)
		if job, err := jobs.Take(t.Context()); job.Frame != 1<<64-1 {
			t.Error(job, err)
		}

		for _, member := range []string{`"match": ""`, `"match": null`, `"wait": "6m"`, `"limit": 0`, `"match": "kind"`, `"mach": {}`} {
			do(t, h, "POST", jobsPath+"/take", `{"unread": true, `+member+`}`).problem(t, 400, "bad-request", "never ran")
		}
		for path, body := range map[string]string{jobsPath + "/entries": "", jobsPath + "/entries?ttl=0": "1", "/v1/spaces/distgear:audit/entries": "1"} {
			do(t, h, "POST", path, body).problem(t, 400, "bad-request", "never ran")
		}
	})
}

func TestSpaces_LookingCreatesNothing(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		if _, err := shared.NewCounter(n, "counter").Add(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"/v1/spaces/none", "/v1/spaces/counter"} {
			for _, suffix := range []string{"", "/entries", "/count"} {
				do(t, h, "GET", path+suffix, "").problem(t, 404, "not-found", "never ran")
			}
			do(t, h, "GET", path+"/entries", "", "Accept: text/event-stream").problem(t, 404, "not-found", "never ran")
			do(t, h, "POST", path+"/take", `{"unread": true}`).problem(t, 404, "not-found", "never ran")
		}
		do(t, h, "POST", "/v1/spaces/counter/entries", "1").problem(t, 409, "conflict", "never ran")
		expectBody(t, do(t, h, "GET", "/v1/spaces", ""), `{"spaces":[]}`)
	})
}

// A script receives an entry before it removes it, unless it accepts the loss.
func TestSpaces_TakeKeepsWhatWasNotReceived(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		writeJobs(t, n, frameJob{"a", 1})
		for _, body := range []string{``, `{}`, `{"wait": 1, "unread": false}`} {
			do(t, h, "POST", jobsPath+"/take", body).problem(t, 400, "bad-request", "never ran")
		}

		version := regexp.MustCompile(`"id":\d+,"revision":\d+`).FindString(do(t, h, "GET", jobsPath+"/entries", "").body)
		expectBody(t, do(t, h, "POST", "/v1/transactions", `{"then": [{"do": "remove", "space": "a/jobs", `+version+`}]}`), `"then"`)
		expectBody(t, do(t, h, "GET", jobsPath+"/count", ""), `{"count":0}`)
	})
}

func TestSpaces_TakeWaits(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		taken := make(chan answer, 1) // so that the goroutine ends if the test fails
		go func() {
			taken <- do(t, h, "POST", jobsPath+"/take", `{"match": "frame=2", "wait": 300, "create": true, "unread": true}`)
		}()
		testkit.Eventually(t, "the take waits", func() bool {
			return strings.Contains(do(t, h, "GET", jobsPath, "").body, `"waiting":1`)
		})

		writeJobs(t, n, frameJob{"a", 1}, frameJob{"b", 2})
		expectBody(t, <-taken, `{"values":[{"Kind":"b","Frame":2}]}`)
	})
}

func TestSpaces_NameIsUsedAgain(t *testing.T) {
	hub, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	program, _ := member(t, distgear.Config{Hub: hub.HubURL()})
	h := New(hub, Config{})

	for range 2 {
		jobs := writeJobs(t, program, frameJob{})
		expectBody(t, do(t, h, "GET", jobsPath+"/count", ""), `{"count":1}`)
		if err := jobs.Destroy(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSpaces_Watch(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, _ *handler) {
		jobs := writeJobs(t, n, frameJob{"a", 1})
		base, _ := running(t, nodeBackend{n}, Config{})
		resp := get(t, "GET", base+jobsPath+"/entries?match=kind=a", "", "Accept: text/event-stream")
		defer resp.Body.Close()

		writeJobs(t, n, frameJob{"b", 2}, frameJob{"a", 3})
		if _, err := jobs.Take(t.Context()); err != nil {
			t.Fatal(err)
		}

		lines := bufio.NewScanner(resp.Body)
		for _, want := range [][2]string{
			{"SpaceEntries", `{"entries":[{"id":1,`}, {"SpaceChange", `{"kind":"written","number":1,"entry":{"id":3,`}, {"SpaceChange", `{"kind":"taken","number":2,"entry":{"id":1,`},
		} {
			data, found := "", false
			for !found && lines.Scan() {
				data, found = strings.CutPrefix(lines.Text(), "data: ")
			}
			var v any
			if err := json.Unmarshal([]byte(data), &v); err != nil || !strings.HasPrefix(countFromOne(data), want[1]) || faults(v, at(document(), "components", "schemas", want[0]), "data") != nil {
				t.Errorf("got %s, want %s", data, want[1])
			}
		}
	})
}
