package broker

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// An object's name becomes part of a subject, and a server closes a connection that sends too long a protocol line.
// Names contain the IDs of runs, which may have 32 KiB. So an object whose name does not fit is stored under a hash, and
// has its name as its description. Callers never see the hash.
//
// A name that does fit is not hashed, because releases that know no hashes must find the object.

const (
	hashedPrefix = "sha256/"

	defaultControlLine = 4096 // bytes; NATS does not tell its clients whether it is configured otherwise
	lineOverhead       = 96   // bytes of the longest line about an object, besides the names of the log and the object
)

// longNames is an object store that accepts names of any length.
type longNames struct {
	jetstream.ObjectStore

	objects *Objects
}

// PutBytes implements jetstream.ObjectStore.
func (s longNames) PutBytes(ctx context.Context, name string, data []byte) (*jetstream.ObjectInfo, error) {
	meta := jetstream.ObjectMeta{Name: name}
	if s.objects.lineLength(name) > s.objects.controlLine() {
		meta = jetstream.ObjectMeta{Name: hashedName(name), Description: name}
	}
	return s.Put(ctx, meta, bytes.NewReader(data))
}

// Get implements jetstream.ObjectStore.
func (s longNames) Get(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) (jetstream.ObjectResult, error) {
	stored, err := s.objects.storedName(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.ObjectStore.Get(ctx, stored, opts...)
}

// GetBytes implements jetstream.ObjectStore.
func (s longNames) GetBytes(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) ([]byte, error) {
	stored, err := s.objects.storedName(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.ObjectStore.GetBytes(ctx, stored, opts...)
}

// GetInfo implements jetstream.ObjectStore.
func (s longNames) GetInfo(ctx context.Context, name string, opts ...jetstream.GetObjectInfoOpt) (*jetstream.ObjectInfo, error) {
	stored, err := s.objects.storedName(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.ObjectStore.GetInfo(ctx, stored, opts...)
}

func hashedName(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hashedPrefix + hex.EncodeToString(sum[:])
}

// givenName returns the name under which an object was put.
func givenName(info *jetstream.ObjectInfo) string {
	if strings.HasPrefix(info.Name, hashedPrefix) && info.Description != "" {
		return info.Description
	}
	return info.Name
}

// metaSubject returns the subject of the record that describes the object with a stored name.
func (o *Objects) metaSubject(stored string) string {
	return "$O." + o.log + ".M." + base64.URLEncoding.EncodeToString([]byte(stored))
}

// lineLength returns an upper bound on the protocol lines about an object that is stored under its own name.
func (o *Objects) lineLength(name string) int {
	return lineOverhead + 2*len(o.log) + base64.URLEncoding.EncodedLen(len(name))
}

// controlLine returns the longest protocol line that the server accepts. An embedded server is recognized by its
// limit on payloads together with its name, or with the name of its cluster, which ends that of the log.
func (o *Objects) controlLine() int {
	c := o.conn
	cluster := c.nc.ConnectedClusterName()
	isOurs := strings.HasPrefix(c.nc.ConnectedServerName(), "distgear-") || cluster != "" && o.log == "distgear-"+cluster
	if isOurs && c.MaxPayload() == maxServerPayload {
		return maxControlLine
	}
	return defaultControlLine
}

// storedName returns the name under which an object is stored, if it exists.
func (o *Objects) storedName(ctx context.Context, name string) (string, error) {
	if o.lineLength(name) <= defaultControlLine {
		return name, nil
	}

	// This request has the subject in its body. If the record exists, the server has accepted such lines before.
	request, _ := json.Marshal(map[string]string{"last_by_subj": o.metaSubject(name)}) // strings cannot fail
	reply, err := o.conn.nc.RequestWithContext(ctx, "$JS.API.STREAM.MSG.GET."+ObjectStream(o.log), request)
	if err != nil {
		return "", err
	}
	var answer struct {
		Error *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(reply.Data, &answer); err != nil {
		return "", err
	}

	switch {
	case answer.Error == nil:
		return name, nil
	case answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return hashedName(name), nil
	}
	return "", answer.Error
}

// shortName returns the beginning and the end of a long name, for messages.
func shortName(name string) string {
	const kept = 120
	if len(name) <= 3*kept {
		return name
	}
	return strings.ToValidUTF8(name[:kept]+"…"+name[len(name)-kept:], "")
}
