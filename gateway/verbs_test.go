package gateway

import (
	"fmt"
	"strings"
	"testing"
)

// Each response is also checked against openapi.json.
func TestVerbs_RefuseWhatWouldSelectSomethingElse(t *testing.T) {
	t.Parallel()
	h := markedCluster(t)

	const why = `{"reason": "why"}`
	for _, c := range []struct{ path, body, want string }{
		{"/v1/executors/x/repairs/delete?state=ok&key=", why, "400 is empty"},
		{"/v1/executors/x/repairs/delete?state=ok&state=failed", why, "400 given twice"},
		{"/v1/executors/x/repairs/delete?label=a=b", why, "400 unknown query parameter"},
		{"/v1/executors/x/repairs/delete", why, "400 every task"},
		{"/v1/executors/x/repairs/park?state=ok", why, "400 field Action"},
		{"/v1/executors/x/repairs/retry?action=stpe", why, "404 did you mean"},
		{"/v1/executors/y/repairs/retry?state=failed", why, "404 unknown-executor"},
		{"/v1/executors/distgear:events/repairs/delete?state=ok", why, "400 repair the runs"},
		{"/v1/repairs/delete?event=ordre", why, "404 did you mean"},
		{"/v1/queues/queu/purge", why, "404 did you mean"},
		{"/v1/queues/queue/purge?dry_run=true", why, "400 unknown query parameter"},
		{"/v1/pauses", `{"event": "order", "kye": "ann", "reason": "why"}`, "400 kye"},
		{"/v1/pauses/resume", `{"event": "order"}`, "404 no pause of event order"},

		// None of those has changed anything.
		{"/v1/executors/x/repairs/delete?state=ended", why, `200 "matched":2,"done":2`},
		{"/v1/repairs/delete?state=ok", why, `200 "matched":1,"done":1`},
		{"/v1/queues/queue/purge", why, `200 "matched":1,"done":1`},
		{"/v1/pauses", `{"event": "order", "reason": "why"}`, `200 "by":"anna"`},
		{"/v1/pauses/resume", `{"event": "order"}`, `200 "changed":true`},
	} {
		status, text, _ := strings.Cut(c.want, " ")
		if a := do(t, h, "POST", c.path, c.body, signedIn("anna")); fmt.Sprint(a.status) != status || !strings.Contains(a.body, text) {
			t.Errorf("%s %s: %d %s, want %s", c.path, c.body, a.status, a.body, c.want)
		}
	}
}
