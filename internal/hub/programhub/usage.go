package programhub

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// reportLife is how long the hub keeps the usage of a program. Its relay repeats it every second.
const reportLife = 10 * time.Second

type usageReport struct {
	usage    *proto.ProgramUsage
	received time.Time
}

// maxRefusal limits what the hub keeps of the reason for which a process was refused, in bytes.
const maxRefusal = 200

// A refusalReport is the last reason for which a process could not join a program.
type refusalReport struct {
	reason   string
	received time.Time
}

func (srv *Server) handleReport(data []byte) {
	var report proto.ProgramReport
	if json.Unmarshal(data, &report) != nil {
		return
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	if report.Refused == "" {
		srv.reports[report.Name] = usageReport{&report.Usage, time.Now()}
		return
	}

	// The reason goes to the terminal of home, and any process may have sent it.
	reason := strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, report.Refused[:min(len(report.Refused), maxRefusal)])
	srv.refusals[report.Name] = refusalReport{reason, time.Now()}
	srv.log.Warn("a process of a program was refused", "program", report.Name, "reason", reason)
}

// forgetReports is called with mu held.
func (srv *Server) forgetReports(now time.Time) {
	maps.DeleteFunc(srv.reports, func(_ string, r usageReport) bool { return now.Sub(r.received) > reportLife })
	maps.DeleteFunc(srv.refusals, func(_ string, r refusalReport) bool { return now.Sub(r.received) > reportLife })
}

// AddPrograms completes a page of the ledger's objects with what the ledger does not know: the runs
// that are not durable, and the usage of all.
func (srv *Server) AddPrograms(page *proto.Page, q proto.Query) {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	own, _ := srv.state.Page(q)
	onDisk := map[string]int64{}
	for _, s := range srv.stores {
		onDisk[proto.ProgramPrefix+s.program] = s.file.Used()
	}
	for _, o := range own.Objects {
		o.OnDisk += onDisk[o.Name]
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
			page.Objects[i].Program = joinUsage(srv.reports[strings.TrimPrefix(o.Name, proto.ProgramPrefix)].usage, o.Program)
		}
	}
}

// joinUsage returns what home has reported, with the size of the heap in place of the part that home
// holds. Either may be nil.
func joinUsage(reported, heap *proto.ProgramUsage) *proto.ProgramUsage {
	if reported == nil || heap == nil {
		return cmp.Or(reported, heap)
	}
	usage := *reported
	usage.Objects, usage.Bytes = heap.Objects, heap.Bytes
	return &usage
}
