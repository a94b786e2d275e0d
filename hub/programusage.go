package hub

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// reportLife is how long the hub keeps the usage of a program. Its relay repeats it every second.
const reportLife = 10 * time.Second

type usageReport struct {
	usage    *proto.ProgramUsage
	received time.Time
}

func (srv *programServer) handleReport(data []byte) {
	var report proto.ProgramReport
	if json.Unmarshal(data, &report) != nil {
		return
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.reports[report.Name] = usageReport{&report.Usage, time.Now()}
}

// forgetReports is called with mu held.
func (srv *programServer) forgetReports(now time.Time) {
	maps.DeleteFunc(srv.reports, func(_ string, r usageReport) bool { return now.Sub(r.received) > reportLife })
}

// addPrograms completes a page of the ledger's objects with what the ledger does not know: the runs
// that are not durable, and the usage of all.
func (srv *programServer) addPrograms(page *proto.Page, q proto.Query) {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	own, _ := srv.state.Page(q)
	onDisk := map[string]int64{}
	for _, s := range srv.stores {
		onDisk[proto.ProgramPrefix+s.program] = s.file.Used()
	}
	for _, o := range own.Objects {
		o.OnDisk = onDisk[o.Name]
		page.Objects = append(page.Objects, o)
	}

	// The joint page ends where the first of the two does. A name is in both while the sessions
	// of a run that has ended are still open.
	if page.Next == "" || own.Next != "" && own.Next < page.Next {
		page.Next = own.Next
	}
	page.Objects = slices.DeleteFunc(page.Objects, func(o proto.ObjectState) bool { return page.Next != "" && o.Name > page.Next })
	slices.SortFunc(page.Objects, func(a, b proto.ObjectState) int { return cmp.Or(cmp.Compare(a.Name, b.Name), b.Entries-a.Entries) })
	page.Objects = slices.CompactFunc(page.Objects, func(a, b proto.ObjectState) bool { return a.Name == b.Name })

	for i, o := range page.Objects {
		if o.Kind == proto.KindProgram.String() && o.Entries > 0 {
			page.Objects[i].Program = srv.reports[strings.TrimPrefix(o.Name, proto.ProgramPrefix)].usage
		}
	}
}
