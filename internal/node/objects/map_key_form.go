package objects

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

const (
	sampledKeys  = 128 // entries that a node reads to learn the form of a map's keys
	sampledPlain = 4   // the same for keys without fields
	sampledPages = 16  // a page may be empty although it is not the last

	// The name of a claim is a prefix and the name of the map.
	keyFormPrefix    = "distgear:key-form/"
	fieldNamesPrefix = "distgear:keys/"
)

// A keyForm makes sure that a node writes the keys of a map as other programs do.
//
// The hub compares keys by their bytes, which depend on the kind of the key, such as number or text, and on the
// order, names, tags and kinds of its fields. A version of a program that differs in these would miss entries,
// store them a second time, and take other locks. So before its first use of a key in each session, a node checks two things:
//
//  1. It opens an empty object whose parameter is a digest of its form. The hub refuses that while a node
//     with another form has the object open. This covers maps that are empty, or used only for their locks.
//  2. It reads some stored keys, and encodes them again. This covers the nodes that have left.
//
// A node that stores a key has done step 1 before, so each earlier key is noticed by one of the steps.
//
// Sorting the fields would give all versions one form, but not that of the keys that are stored already. A
// stored record of the form would outlive the last entry, and refuse programs that do no harm.
type keyForm struct {
	claims    []*Base       // one for the key, and one for each field that may be omitted
	oldClaim  *Base         // that of nodes below proto.LevelStrict, which compare no kinds; nil if keys have no fields
	mayOmit   bool          // the key has fields that are left out when they are zero
	checking  chan struct{} // holds an element while a goroutine checks
	confirmed atomic.Pointer[confirmedForm]
}

// A confirmedForm is the result of a check that has passed.
type confirmedForm struct {
	session machine.Session // 0 if the hub's disk was full, so that step 1 is still to be done
	claims  map[*Base]*ledger.Object
	strays  map[string]string // keys that are stored in another form, among others that fit, by their own form
}

// newKeyForm returns the form of keys of type t.
func newKeyForm(h Host, mapName string, t reflect.Type) *keyForm {
	f := &keyForm{checking: make(chan struct{}, 1)}

	// A string is raw, unlike the text that a method writes.
	form := []byte{codec.TagOf(t)}
	if form[0] == codec.TagJSON {
		form = f.describe(form, t, true)
	}

	f.claims = []*Base{newKeyClaim(h, keyFormPrefix, mapName, form)}
	if form[0] == codec.TagJSON {
		f.claimOptionalFields(h, mapName, "", t)
	}
	if hasPart(t, codec.IsObject) && (t.Kind() != reflect.Struct || codec.IsObject(t)) {
		f.oldClaim = newKeyClaim(h, fieldNamesPrefix, mapName, f.describe(nil, t, false))
	}
	return f
}

// claimOptionalFields adds a claim for each field within t that may be omitted. Only the versions that have such a field
// must agree on its kind.
func (f *keyForm) claimOptionalFields(h Host, mapName, path string, t reflect.Type) {
	for t.Kind() == reflect.Array {
		t = t.Elem()
	}
	if !codec.IsObject(t) {
		return
	}

	for _, field := range userjson.FieldsInOrder(t) {
		at := path + "." + field.Name
		if field.MayOmit {
			prefix := fmt.Sprintf("%s%08x/", keyFormPrefix, crc32.ChecksumIEEE([]byte(at)))
			f.claims = append(f.claims, newKeyClaim(h, prefix, mapName, f.describe(fmt.Append(nil, field.Quoted), field.Type, true)))
		}
		f.claimOptionalFields(h, mapName, at, field.Type)
	}
}

func newKeyClaim(h Host, prefix, mapName string, form []byte) *Base {
	name := prefix + mapName
	if len(name) > MaxName {
		name = fmt.Sprintf("%s%x", prefix, sha256.Sum256([]byte(mapName)))
	}

	digest := sha256.Sum256(form)
	return NewBase(h, ID{Kind: proto.KindWaitGroup, Name: name, Param: uint64(binary.BigEndian.Uint32(digest[:]))}, nil)
}

// IsKeyClaim reports whether a wait group with a name is the claim of a keyForm. Users do not know it as an object.
func IsKeyClaim(name string) bool {
	return strings.HasPrefix(name, keyFormPrefix) || strings.HasPrefix(name, fieldNamesPrefix)
}

// jsonKindOf returns the first byte of the JSON of a type's zero value, or 0 if that has none. Numbers of all types
// have the same.
func jsonKindOf(t reflect.Type) byte {
	data, err := codec.JSON(reflect.Zero(t).Interface())
	switch {
	case err != nil:
		return 0
	case data[0] == '-' || '0' <= data[0] && data[0] <= '9':
		return '0'
	}
	return data[0]
}

// describe appends the names and the order of the fields that every key has, and with withKinds their kinds. It leaves
// out those that may be omitted, since a version that adds one still agrees with the others on all their keys.
func (f *keyForm) describe(b []byte, t reflect.Type, withKinds bool) []byte {
	switch {
	case withKinds && (userjson.Marshals(reflect.PointerTo(t)) || t.Kind() != reflect.Array && !codec.IsObject(t)):
		return append(b, jsonKindOf(t))
	case t.Kind() == reflect.Array:
		return f.describe(fmt.Appendf(b, "[%d]", t.Len()), t.Elem(), withKinds)
	case !codec.IsObject(t):
		return b
	}

	b = append(b, '{')
	for _, field := range userjson.FieldsInOrder(t) {
		if field.MayOmit {
			f.mayOmit = true
			continue
		}
		b = f.describe(fmt.Appendf(b, "%q %t,", field.Name, field.Quoted), field.Type, withKinds)
	}
	return append(b, '}')
}

// release lets programs with another form use the map, which was destroyed or does not fit.
func (f *keyForm) release() {
	if f == nil {
		return
	}
	if c := f.confirmed.Swap(nil); c != nil {
		c.closeClaims()
	}
}

func (c *confirmedForm) closeClaims() {
	for claim, object := range c.claims {
		claim.closeObject(object)
	}
}

// ChecksKeys reports whether CheckKey has anything to check, which it has in a cluster.
func (m *MapCore) ChecksKeys() bool { return m.form != nil }

// CheckKey returns ErrMismatch if other programs write an encoded key with other bytes than this one. It asks
// the hub once in each session.
func (m *MapCore) CheckKey(ctx context.Context, key []byte) error {
	if m.form == nil {
		return nil
	}

	c := m.currentForm()
	if c == nil {
		var err error
		if c, err = m.confirmForm(ctx); err != nil {
			return err
		}
	}
	if len(c.strays) == 0 {
		return nil
	}
	return m.checkStray(ctx, c, key)
}

// currentForm returns the result of this session's check, or nil.
func (m *MapCore) currentForm() *confirmedForm {
	c := m.form.confirmed.Load()
	if session, ok := m.Node.Ledger.Session(); c == nil || !ok || c.session != session {
		return nil
	}
	return c
}

func (m *MapCore) confirmForm(ctx context.Context) (*confirmedForm, error) {
	f := m.form
	select {
	case f.checking <- struct{}{}:
		defer func() { <-f.checking }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if c := m.currentForm(); c != nil {
		return c, nil
	}

	claims, limit := slices.Clip(f.claims), uint64(sampledPlain)
	if f.oldClaim != nil {
		if limit = sampledKeys; !m.Node.HasLevel(proto.LevelStrict) {
			claims = append(claims, f.oldClaim)
		}
	}

	c := &confirmedForm{claims: map[*Base]*ledger.Object{}}
	err := c.openClaims(ctx, claims)
	var full *ledger.DiskFullError
	var other *ledger.KindError
	switch {
	case errors.As(err, &full):
		if earlier := f.confirmed.Load(); earlier != nil {
			return earlier, nil
		}
	case errors.As(err, &other):
		c.closeClaims()
		return nil, m.keyMismatch(fmt.Sprintf("another node uses it with keys of another kind, or of other fields, than %v", m.keyType))
	case err != nil:
		return nil, m.userError("use", err)
	}

	if c.strays, err = m.compareStoredKeys(ctx, limit); err != nil {
		c.closeClaims()
		f.confirmed.Store(nil)
		return nil, err
	}
	f.confirmed.Store(c)
	return c, nil
}

// openClaims takes step 1. It sets c.session to that of the first claim, so that the check is repeated if that has ended.
func (c *confirmedForm) openClaims(ctx context.Context, claims []*Base) error {
	var first machine.Session
	for _, claim := range claims {
		c.claims[claim] = claim.object()

		// A map can be read while the hub's disk is full, but no object can be opened. With a store as the
		// purpose, OpenFor does not wait for room.
		session, err := c.claims[claim].OpenFor(ctx, proto.Op{Verb: proto.VerbMapStore})
		if err != nil {
			return err
		}
		first = cmp.Or(first, session)
	}

	c.session = first
	return nil
}

// compareStoredKeys returns an error if the first keys of the map have another form. If only some have, as
// after a mistake over HTTP, the other entries must stay usable: then it returns those keys.
func (m *MapCore) compareStoredKeys(ctx context.Context, limit uint64) (strays map[string]string, err error) {
	var sample []MapItem
	for page, cursor := 0, uint64(0); len(sample) == 0 && page < sampledPages && (page == 0 || cursor != 0); page++ {
		if sample, cursor, err = m.askPage(ctx, cursor, limit); err != nil {
			return nil, err
		}
	}

	var misfit string // for the error
	fitting, strays := 0, map[string]string{}
	for i := range sample {
		stored := []byte(sample[i].key)
		_, own, err := m.keys.recode(stored)

		switch {
		case err != nil:
			misfit = fmt.Sprintf("it has the key %s, which is not a %v", showKey(stored), m.keyType)
		case string(own) == string(stored):
			fitting++
		default:
			misfit = describeMisfit(stored, own)
			if !m.keys.hasUnknown(stored[min(1, len(stored)):]) { // else only a later version can name it
				strays[string(own)] = string(stored)
			}
		}
	}

	// If fields may be omitted, some keys fit by chance, and the strays are a sample of many.
	if misfit != "" && fitting == 0 || len(strays) > 0 && m.form.mayOmit {
		return nil, m.keyMismatch(misfit)
	}
	return strays, nil
}

// checkStray returns an error if the only entry of a key is stored in another form.
func (m *MapCore) checkStray(ctx context.Context, c *confirmedForm, own []byte) error {
	stored, ok := c.strays[string(own)]
	if !ok {
		return nil
	}

	a, err := m.Do(ctx, "load", proto.Op{Verb: proto.VerbMapLoad, Key: own}, true)
	if err != nil || a.Code == machine.OK {
		return err
	}
	if a, err = m.Do(ctx, "load", proto.Op{Verb: proto.VerbMapLoad, Key: []byte(stored)}, true); err != nil || a.Code != machine.OK {
		return err
	}
	return fmt.Errorf("%w: map %q: %s: delete that entry with the program that stored it, or over HTTP with \"verbatim\": true", ErrMismatch, m.Name, describeMisfit([]byte(stored), own))
}

func describeMisfit(stored, own []byte) string {
	return fmt.Sprintf("it has the key %s, which this program writes as %s", showKey(stored), showKey(own))
}

func (m *MapCore) keyMismatch(reason string) error {
	return fmt.Errorf("%w: map %q: %s: keep the key's type and the order, names and tags of its fields, tag an added field with `json:\",omitzero\"`, or use a map of another name", ErrMismatch, m.Name, reason)
}
