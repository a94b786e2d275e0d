package codec_test

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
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
	cache  price
}

func TestAppend_LostParts(t *testing.T) {
	whole := &basket{
		Mu: &sync.Mutex{}, Lines: []priced{{ID: "a"}}, ByName: map[string]*price{"a": nil, "b": {}}, At: time.Now(), Local: price{1}, cache: price{1},
		Link: &url.URL{Host: "a"}, Extra: map[string]any{"a": struct{}{}, "b": nil, "c": time.Now()},
	}
	whole.Lock()
	defer whole.Unlock()
	whole.Mu.Lock()
	defer whole.Mu.Unlock()
	if _, err := codec.Append(nil, whole); err != nil {
		t.Error(err)
	}

	for path, v := range map[string]any{
		"priced.Price":          priced{"a", price{1}},
		"basket.priced.Price":   &basket{priced: &priced{"a", price{1}}},
		"basket.Lines[1].Price": &basket{Lines: []priced{{}, {"a", price{1}}}},
		"basket.Next.ByName[a]": &basket{Next: &basket{ByName: map[string]*price{"a": {1}}}},
		"basket.Err":            &basket{Err: errors.New("no room")},
		"basket.Extra[0]":       &basket{Extra: []any{price{1}}},
	} {
		if b, err := codec.AppendAny([]byte("before"), v); err == nil || !strings.Contains(err.Error(), path+" would arrive empty") || string(b) != "before" {
			t.Errorf("%s: %q, %v", path, b, err)
		}
	}
}
