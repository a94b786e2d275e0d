// Package s3store keeps a continuous backup in S3, or in a store that has its API. Only the command links it.
//
// It takes the settings that the tools of AWS take. The endpoint is AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, and the
// region is AWS_REGION or AWS_DEFAULT_REGION. Credentials come from the first of these that has some: the variables
// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN; the shared credentials file, with AWS_PROFILE; a web
// identity; and the role of the container or the instance.
package s3store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const scheme = "s3://"

// IsURL reports whether a destination is meant to be in S3.
func IsURL(dest string) bool {
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(dest)), scheme)
}

// Store implements hub.BackupStore.
type Store struct {
	client *minio.Client
	bucket string
	prefix string // empty, or with a final slash
}

// A request may take baseTimeout, and the time in which slowestLink bytes a second carry its data.
const (
	baseTimeout = 10 * time.Second
	slowestLink = 128 << 10
	getTimeout  = 10 * time.Minute
)

// New returns the store at s3://BUCKET or s3://BUCKET/PATH. It does no I/O.
func New(dest string) (*Store, error) {
	bucket, prefix, err := parseURL(dest)
	if err != nil {
		return nil, err
	}
	endpoint, err := parseEndpoint(cmp.Or(setting("AWS_ENDPOINT_URL_S3"), setting("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil {
		return nil, err
	}

	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.ResponseHeaderTimeout = 2 * baseTimeout

	providers := []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{}}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.NewChainCredentials(providers), Secure: secure, Transport: transport,
		Region: cmp.Or(setting("AWS_REGION"), setting("AWS_DEFAULT_REGION")), MaxRetries: 3,
	})
	return &Store{client, bucket, prefix}, err
}

func setting(name string) string { return strings.TrimSpace(os.Getenv(name)) }

func parseURL(dest string) (bucket, prefix string, err error) {
	if !IsURL(dest) {
		return "", "", errors.New("the destination does not begin with " + scheme)
	}
	rest := strings.TrimSpace(dest)[len(scheme):]
	if host, _, _ := strings.Cut(rest, "/"); strings.ContainsAny(host, ":@") || strings.ContainsAny(rest, "?#") {
		return "", "", errors.New("write the destination as s3://BUCKET/PATH: give a server in AWS_ENDPOINT_URL, and keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}

	bucket, rest, _ = strings.Cut(rest, "/")
	if err := s3utils.CheckValidBucketName(bucket); err != nil {
		return "", "", fmt.Errorf("%q is not the name of a bucket: %w", bucket, err)
	}
	elements := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' })
	if slices.Contains(elements, ".") || slices.Contains(elements, "..") {
		return "", "", fmt.Errorf("the path %q in the bucket has the element . or .., which S3 does not resolve", rest)
	}
	for _, e := range elements {
		prefix += e + "/"
	}
	return bucket, prefix, nil
}

func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("AWS_ENDPOINT_URL must be https://HOST or http://HOST, with an optional port and nothing else")
	}
	return u, nil
}

// String returns the store's URL.
func (s *Store) String() string { return strings.TrimSuffix(scheme+s.bucket+"/"+s.prefix, "/") }

// Put implements hub.BackupStore.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, baseTimeout+time.Duration(len(data)/slowestLink)*time.Second)
	defer cancel()

	// The server checks the MD5 sum. Unlike signed chunks, all stores understand that.
	options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true}
	_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)), options)
	return s.wrapError("writing", name, err)
}

// Get implements hub.BackupStore.
func (s *Store) Get(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, getTimeout)
	defer cancel()

	body, _, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, s.wrapError("reading", name, err)
	}
	defer func() { _ = body.Close() }() // it was only read

	data, err := io.ReadAll(body)
	return data, s.wrapError("reading", name, err)
}

// Delete implements hub.BackupStore.
func (s *Store) Delete(ctx context.Context, name string) error {
	err := s.wrapError("deleting", name, s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// List implements hub.BackupStore.
func (s *Store) List(ctx context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + dir, Recursive: true}) {
			if o.Err != nil {
				yield("", s.wrapError("listing", dir, o.Err))
				return
			}
			isFolder := strings.HasSuffix(o.Key, "/") // as consoles create them
			if !isFolder && !yield(strings.TrimPrefix(o.Key, s.prefix), nil) {
				return
			}
		}
		if ctx.Err() != nil { // the client ends the list without an error
			yield("", context.Cause(ctx))
		}
	}
}

func (s *Store) wrapError(doing, name string, err error) error {
	if err == nil {
		return nil
	}

	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchKey:
		err = fs.ErrNotExist
	case minio.NoSuchBucket:
		err = errors.New("the bucket does not exist: create it first")
	case minio.AccessDenied, minio.InvalidAccessKeyID, minio.SignatureDoesNotMatch:
		err = fmt.Errorf("%w (check the credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; they must allow listing the bucket too)", err)
	}
	return fmt.Errorf("%s %s/%s: %w", doing, s, name, err)
}
