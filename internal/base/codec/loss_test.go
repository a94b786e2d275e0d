package codec_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
)

type basket struct {
	sync.Mutex
	*priced

	Mu     *sync.Mutex
	Lines  []priced
	ByName map[string]*price
	Next   *basket
	Err    error
	Link   fmt.Stringer
	Extra  any
	At     time.Time
	Empty  struct{}
	Local  price `json:"-"`
	cache  price `json:"-"`
}

// A message has the fields that protoc-gen-go generates.
type message struct {
	state         struct{ info *int }
	Name          string `json:"name,omitempty"`
	Plain         []byte `protobuf:"bytes,2,opt,name=plain,proto3" json:"plain,omitempty"`
	Optional      []byte `protobuf:"bytes,3,opt,name=optional,proto3,oneof" json:"optional,omitempty"`
	unknownFields []byte
	sizeCache     int32
}

func (*message) ProtoMessage() {}

type (
	// A redacted writes something else than it has, and is read as any string.
	redacted string

	// An indexed derives its unexported field when it is read.
	indexed struct {
		Names []string
		count int
	}
	left  struct{ ID int }
	right struct{ ID int }

	// A money is zero in any currency.
	money struct {
		Cents    int
		Currency string
	}
	wallet struct {
		Balance money `json:",omitzero"`
	}
)

func (m money) IsZero() bool { return m.Cents == 0 }

func (redacted) MarshalText() ([]byte, error) { return []byte("***"), nil }

func (x *indexed) UnmarshalJSON(data []byte) error {
	type fields indexed
	err := json.Unmarshal(data, (*fields)(x))
	x.count = len(x.Names)
	return err
}

func TestAppend_EverydayFieldsPass(t *testing.T) {
	type everyday struct {
		mu    sync.RWMutex
		once  sync.Once
		lock  sync.Locker
		seen  sync.Map
		index map[string]int
		_     int

		At, Zoned time.Time
		For       time.Duration
		Int       *big.Int
		Rat       *big.Rat
		Float     *big.Float
		Addr      netip.Addr
		Prefix    netip.Prefix
		IP        net.IP
		URL       *url.URL
		Name      sql.NullString
		When      sql.Null[time.Time]
		Raw       json.RawMessage
		Number    json.Number
		Message   *message
		Indexed   indexed
		Labels    map[string]any
		Text      string
		Wallet    wallet
		Never     time.Time `json:",omitzero"`
	}
	v := &everyday{
		lock: &sync.Mutex{}, index: map[string]int{},
		At: time.Now(), Zoned: time.Now().In(time.FixedZone("east", 5*3600+1800)), For: time.Second,
		Int: new(big.Int).Lsh(big.NewInt(1), 100), Rat: big.NewRat(1, 3), Float: big.NewFloat(0.1),
		Addr: netip.MustParseAddr("fe80::1%eth0"), Prefix: netip.MustParsePrefix("10.0.0.0/8"), IP: net.IPv4(1, 2, 3, 4),
		URL: &url.URL{Scheme: "https", Host: "a", RawQuery: "b=c"}, Name: sql.NullString{String: "a", Valid: true}, When: sql.Null[time.Time]{V: time.Now(), Valid: true},
		Raw: json.RawMessage(`{"a": 9007199254740993}`), Number: "9007199254740993",
		Message: &message{state: struct{ info *int }{new(1)}, Name: "a", Plain: []byte{}, sizeCache: 3}, Indexed: indexed{[]string{"a"}, 1},
		Labels: map[string]any{"a": 1.5, "b": []any{"c", true, nil}}, Text: "\ufffd is valid", Never: time.Time{}.Local(),
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.once.Do(func() {})
	v.seen.Store(1, 1)
	v.seen.Delete(1)

	values := codec.ForRoundTrip[*everyday]()
	data, err := values.Append(nil, v)
	if err == nil {
		_, err = values.New(data)
	}
	if err := errors.Join(err, values.Check(v)); err != nil {
		t.Error(err)
	}
}

func TestAppend_LostParts(t *testing.T) {
	whole := &basket{
		Mu: &sync.Mutex{}, Lines: []priced{{ID: "a"}}, ByName: map[string]*price{"a": nil, "b": {}}, At: time.Now(), Local: price{1}, cache: price{1},
		Link: &url.URL{Host: "a"}, Extra: map[string]any{"a": "b", "b": nil},
	}
	whole.Lock()
	defer whole.Unlock()
	whole.Mu.Lock()
	defer whole.Mu.Unlock()
	if _, err := codec.Append(nil, whole); err != nil {
		t.Error(err)
	}

	type order struct {
		ID    string
		cents int
	}
	type shadow struct {
		left
		ID int
	}
	type tie struct {
		left
		right
		Name string
	}
	type counted struct {
		Name string
		Hits atomic.Int64
		Seen sync.Map
	}
	hit, seen := &counted{}, &counted{}
	hit.Hits.Add(1)
	seen.Seen.Store("a", 1)
	now := time.Now()
	third := new(big.Float).SetPrec(200).Quo(big.NewFloat(1), big.NewFloat(3))

	for want, v := range map[string]any{
		"order.cents is set":                      order{"a", 1250},
		"priced.Price.cents is set":               priced{"a", price{1}},
		"basket.priced.Price.cents is set":        &basket{priced: &priced{"a", price{1}}},
		"basket.Lines[1].Price.cents is set":      &basket{Lines: []priced{{}, {"a", price{1}}}},
		"basket.Next.ByName[a].cents is set":      &basket{Next: &basket{ByName: map[string]*price{"a": {1}}}},
		"wallet.Balance is set":                   wallet{money{Currency: "EUR"}},
		"message.Optional is empty":               &message{Optional: []byte{}},
		"would replace another entry":             map[time.Time]int{now: 1, now.Round(0): 2},
		"send the error's text in a string":       &basket{Err: errors.New("no room")},
		"basket.Extra[0].cents is set":            &basket{Extra: []any{price{1}}},
		"Extra would arrive as another type":      &basket{Extra: 7},
		"Extra[at] would arrive as another type":  &basket{Extra: map[string]any{"at": time.Now()}},
		"Link.User.username is set":               &basket{Link: &url.URL{User: url.User("ann")}},
		"At would arrive as another instant":      &basket{At: time.Now().In(time.FixedZone("mean", 1172))},
		"shadow.left.ID is set":                   shadow{left: left{1}},
		"tie.right.ID is set":                     tie{right: right{1}},
		"counted.Hits.v is set":                   hit,
		"counted.Seen.m is set":                   seen,
		"message.unknownFields is set":            &message{unknownFields: []byte{8, 1}},
		"indexed.count is set":                    indexed{count: 1},
		"[0] would arrive changed: its text":      []string{"M\xf6ller"},
		"ID would arrive changed: its text":       priced{ID: "M\xf6ller"},
		"ller] would arrive changed: its text":    map[string]int{"M\xf6ller": 1},
		"redacted does not read what it writes":   []redacted{"secret"},
		"[0] points to nil":                       []*[]int{new([]int)},
		"[0] would arrive rounded":                []*big.Float{third},
		"stampedCache would arrive without cache": stampedCache{time.Now(), 1},
		"generic[int] would arrive without Note":  generic[int]{time.Now(), 1},
		"would arrive without port: the MarshalBin": struct {
			url.URL
			port int
		}{port: 1},
	} {
		if b, err := codec.AppendAny([]byte("before"), v); err == nil || !strings.Contains(err.Error(), want) || string(b) != "before" {
			t.Errorf("%s: %q, %v", want, b, err)
		}
	}
}

// A payload without a type of its own may be meant for a struct. The value of an object is read as it was written.
func TestAppend_UntypedPayloads(t *testing.T) {
	untyped := map[string]any{"Cents": 7}
	if err := errors.Join(codec.For[map[string]any]().Check(untyped), codec.For[any]().Check(inCents{7})); err != nil {
		t.Error(err)
	}

	for _, err := range []error{codec.ForRoundTrip[map[string]any]().Check(untyped), codec.ForRoundTrip[any]().Check(7), codec.ForRoundTrip[any]().Check([]byte("a"))} {
		if err == nil || !strings.Contains(err.Error(), "would arrive as another type") {
			t.Errorf("got %v", err)
		}
	}
}

func TestRead_KeysThatAnIntegerWouldMerge(t *testing.T) {
	for keys, fits := range map[string]bool{`"1":1,"01":2`: false, `"+1":1`: false, `"-0":1`: false, `"0":1,"-1":2,"10":3`: true} {
		_, change := codec.For[struct{ ByCode map[int]int }]().Read([]byte(`j{"ByCode":{` + keys + `}}`))
		if err := change.Refusal(); (err == nil) != fits {
			t.Errorf("%s: %v", keys, err)
		}
	}
}
