package gateway

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/distgear/distgear/shared"
)

// metrics serves GET /metrics in the text format of Prometheus.
func (h *handler) metrics(w http.ResponseWriter, r *http.Request) {
	list, err := h.backend.inspect(r.Context(), inspectObjects, listQuery{limit: math.MaxInt})
	if err != nil {
		h.writeProblem(w, r, problemOfQuery(err))
		return
	}

	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	h.writeBody(w, r, http.StatusOK, memoryMetrics(list.(objectList).Objects))
}

// memoryMetrics describes the running programs, and the maps that have been on disk.
func memoryMetrics(objects []shared.ObjectInfo) []byte {
	e := exposition{index: map[string]int{}}
	for _, o := range objects {
		if o.Kind == "map" && (o.OnDisk > 0 || o.DiskReads > 0) {
			add := e.about("map", o.Name)
			add("entries", float64(o.Entries), "Entries of the map.")
			add("memory_bytes", float64(o.InMemory), "Keys and values in the hub's memory.")
			add("disk_bytes", float64(o.OnDisk), "Keys and values only on the hub's disk.")
			add("faults_total", float64(o.DiskReads), "Entries that the hub has read from disk.")
		}

		if u := o.Program; u != nil {
			_, name, _ := strings.Cut(o.Name, "/")
			add := e.about("program", name)
			add("processes", float64(o.Entries), "Processes of the run.")
			add("shared_objects", float64(u.Objects), "Objects that are in every process.")
			add("shared_bytes", float64(u.Bytes), "Size of the shared objects.")
			add("paged_maps", float64(u.PagedMaps), "Maps that are paged.")
			add("resident_entries", float64(u.Resident), "Entries of paged maps in home's memory.")
			add("evicted_entries", float64(u.Evicted), "Entries of paged maps only in the store.")
			add("disk_bytes", float64(o.OnDisk), "Size of the store on the hub's disk.")
			add("faults_total", float64(u.Faults), "Entries and objects that have come from the store.")
			add("collections_total", float64(u.Collections), "Collections of shared objects.")
			add("last_collection_seconds", u.LastCollection.Seconds(), "Duration of the last collection.")
			add("last_collection_freed_objects", float64(u.LastFreed), "Objects that the last collection freed.")
		}
	}
	return bytes.Join(e.families, []byte("\n"))
}

// An exposition groups samples by their metric, as the format demands.
type exposition struct {
	families [][]byte
	index    map[string]int // by name
}

// about returns a function that adds a sample of distgear_KIND_METRIC with the label KIND="NAME".
func (e *exposition) about(kind, name string) func(metric string, value float64, help string) {
	label := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(name)

	return func(metric string, value float64, help string) {
		metric = "distgear_" + kind + "_" + metric
		if _, ok := e.index[metric]; !ok {
			metricType := "gauge"
			if strings.HasSuffix(metric, "_total") {
				metricType = "counter"
			}
			e.index[metric] = len(e.families)
			e.families = append(e.families, fmt.Appendf(nil, "# HELP %s %s\n# TYPE %[1]s %[3]s", metric, help, metricType))
		}

		family := &e.families[e.index[metric]]
		*family = fmt.Appendf(*family, "\n%s{%s=\"%s\"} %s", metric, kind, label, strconv.FormatFloat(value, 'f', -1, 64))
	}
}
