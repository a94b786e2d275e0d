package codec

import (
	"encoding/json"
	"strconv"
)

// withCurrentNames returns JSON in which the former names of fields are replaced by their current ones. All else stays
// as it is, white space too. A former name stays if the object has the current one as well.
func (ti *typeInfo) withCurrentNames(body []byte) []byte {
	if !ti.hasFormerNames {
		return body
	}
	if _, known := ti.shape.knowsAll(body, 0, 0); known || !json.Valid(body) {
		return body
	}

	r := renamer{body: body}
	r.rename(ti.shape, 0)
	return append(r.renamed, body[r.copied:]...)
}

// A renamer makes the copy for withCurrentNames.
type renamer struct {
	body    []byte
	renamed []byte
	copied  int // renamed stands for body[:copied]
}

// rename replaces the names in the value at body[at:].
func (r *renamer) rename(s *shape, at int) {
	if s == nil {
		return
	}
	if !s.isStruct {
		for c := range parts(r.body, at) {
			r.rename(s.elem, c.i)
		}
		return
	}

	present := map[*shapeField]bool{}
	for c := range parts(r.body, at) {
		present[s.field(c.name())] = true
	}

	for c := range parts(r.body, at) {
		f := s.field(c.name())
		if f == nil {
			if f = s.formerField(c.name()); f == nil || present[f] {
				continue
			}
			r.renamed = strconv.AppendQuote(append(r.renamed, r.body[r.copied:c.nameFrom]...), f.Name)
			r.copied, present[f] = c.nameTo, true
		}
		r.rename(f.shape, c.i)
	}
}
