package bundle

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	var file bytes.Buffer
	want := Config{Version: "1", Name: "app", Spread: []string{"all"}}
	if err := Write(&file, strings.NewReader("plain"), strings.NewReader("woven"), strings.NewReader("agent"), want); err != nil {
		t.Fatal(err)
	}
	want.Hash = fmt.Sprintf("%x", sha256.Sum256([]byte("woven")))
	whole := bytes.NewReader(file.Bytes())

	woven, config, err := Read(whole, whole.Size())
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := io.ReadAll(woven); string(text) != "woven" || !reflect.DeepEqual(config, want) {
		t.Errorf("got %q, %+v", text, config)
	}

	for size := range whole.Size() {
		if _, _, err := Read(whole, size); !errors.Is(err, ErrDamaged) {
			t.Errorf("cut to %d bytes: got %v", size, err)
		}
	}
}
