package s3store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/tests3"
)

func TestParseURL(t *testing.T) {
	for dest, want := range map[string]string{
		"s3://bucket":                  "bucket ",
		"s3://bucket/":                 "bucket ",
		" S3://bucket//a b/c/\n":       "bucket a b/c/",
		"s3://":                        "not the name of a bucket",
		"s3:///path":                   "not the name of a bucket",
		"s3://bucket/a/../b":           "has the element",
		"s3://localhost:9000/bucket":   "AWS_ENDPOINT_URL",
		"s3://key:hunter2@bucket/path": "AWS_ACCESS_KEY_ID",
		"s3://bucket/path?region=eu":   "s3://BUCKET/PATH",
	} {
		bucket, prefix, err := parseURL(dest)
		if got := bucket + " " + prefix; err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("parseURL(%q) = %q, %v; want %q", dest, got, err, want)
		}
	}
}

func TestParseEndpoint(t *testing.T) {
	for text, isValid := range map[string]bool{
		"http://127.0.0.1:9000": true, "HTTPS://s3.example/": true,
		"s3.example": false, "s3.example:9000": false, "https://s3.example/bucket": false, "https://a:b@s3.example": false,
	} {
		if _, err := parseEndpoint(text); (err == nil) != isValid {
			t.Errorf("parseEndpoint(%q): %v", text, err)
		}
	}
}

func TestS3_Store(t *testing.T) {
	testkit.InStep(t, "s3", "it needs SeaweedFS")
	ctx := t.Context()
	server, err := tests3.Start(ctx, t.TempDir(), testkit.FreeAddrs(t, tests3.Ports))
	must.OK(t, err)
	defer server.Stop()
	for _, variable := range server.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	t.Setenv("AWS_SESSION_TOKEN", "")

	open := func(path string) *Store {
		s, err := New("s3://" + path)
		must.OK(t, err)
		return s
	}
	list := func(ctx context.Context, s *Store, dir string) (names []string, err error) {
		for name, err := range s.List(ctx, dir) {
			if err != nil {
				return nil, err
			}
			names = append(names, name)
		}
		return names, nil
	}

	// A list has several pages, and nothing of a store whose path begins alike.
	s := open(tests3.Bucket + "/shop")
	must.OK(t, open(tests3.Bucket+"/shop2").Put(ctx, "other", nil))
	var want []string
	for i := range 1010 {
		want = append(want, fmt.Sprintf("log/h/%04d", i))
		must.OK(t, s.Put(ctx, want[i], []byte("old")))
	}
	if got, err := list(ctx, s, ""); !slices.Equal(got, want) {
		t.Errorf("listed %d files, %v", len(got), err)
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := list(cancelled, s, ""); err == nil {
		t.Error("a list that was cut short has no error")
	}

	large := strings.Repeat("new", 8<<20)
	must.OK(t, s.Put(ctx, want[0], []byte(large)))
	if got, err := s.Get(ctx, want[0]); string(got) != large {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	must.OK(t, errors.Join(s.Delete(ctx, want[0]), s.Delete(ctx, want[0])))
	if _, err := s.Get(ctx, want[0]); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a deleted file: %v", err)
	}

	// Neither a missing bucket nor a wrong key looks like a missing file.
	if _, err := open("absent").Get(ctx, "x"); errors.Is(err, fs.ErrNotExist) || !strings.Contains(fmt.Sprint(err), "bucket does not exist") {
		t.Errorf("a missing bucket: %v", err)
	}
	key, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if _, err := open(tests3.Bucket).Get(ctx, "x"); errors.Is(err, fs.ErrNotExist) || !strings.Contains(fmt.Sprint(err), "check the credentials") {
		t.Errorf("a wrong key: %v", err)
	}

	// Without the variables, the shared file has the keys. The role's endpoint is the test's server, in case it does not.
	file := filepath.Join(t.TempDir(), "credentials")
	must.OK(t, os.WriteFile(file, fmt.Appendf(nil, "[backup]\naws_access_key_id = %s\naws_secret_access_key = %s\n", key, secret), 0o600))
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_ACCESS_KEY": "", "AWS_SECRET_KEY": "", "AWS_SHARED_CREDENTIALS_FILE": file, "AWS_PROFILE": "backup",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": os.Getenv("AWS_ENDPOINT_URL_S3"),
	} {
		t.Setenv(name, value)
	}
	if got, err := open(tests3.Bucket+"/shop").Get(ctx, want[1]); string(got) != "old" {
		t.Errorf("with the shared file: %q, %v", got, err)
	}
}
