// Package tests3 runs a real S3 server, SeaweedFS, for tests and benchmarks. Its program weed must be in PATH.
package tests3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Bucket exists when Start returns.
const Bucket = "backups"

// Ports is how many addresses Start needs.
const Ports = 8

const (
	accessKey = "test-access-key"
	secretKey = "test-secret-key"
	region    = "us-east-1"

	startTimeout = 2 * time.Minute
)

// A Server is a running S3 server that listens only on loopback.
type Server struct {
	addr    string
	ports   []string
	process *os.Process
	exited  chan struct{}
}

// Start starts a server on free loopback addresses, with its data and its log in dir. After nil, the caller must call Stop.
func Start(ctx context.Context, dir string, addrs []string) (*Server, error) {
	config := filepath.Join(dir, "s3.json")
	identities := fmt.Sprintf(`{"identities":[{"name":"test","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","List","Write"]}]}`, accessKey, secretKey)
	if err := os.WriteFile(config, []byte(identities), 0o600); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "weed.log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the server has its own descriptor

	args := []string{
		"-logtostderr=true", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=1024", "-volume.max=64", "-volume.minFreeSpace=100MiB", "-filer", "-s3", "-s3.config=" + config, "-s3.port.iceberg=0",
		"-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
	}
	var ports []string
	for i, flag := range []string{"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"} {
		_, port, _ := net.SplitHostPort(addrs[i])
		args, ports = append(args, "-"+flag+"="+port), append(ports, port)
	}

	cmd := exec.CommandContext(context.WithoutCancel(ctx), "weed", args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}, log, log
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w: install SeaweedFS", err)
	}
	s := &Server{addr: addrs[0], ports: ports, process: cmd.Process, exited: make(chan struct{})}
	go func() {
		defer close(s.exited)
		_ = cmd.Wait() // it is killed
	}()

	if err := s.createBucket(ctx); err != nil {
		s.Stop()
		printed, _ := os.ReadFile(log.Name())
		return nil, fmt.Errorf("SeaweedFS: %w\n%s", err, printed[max(len(printed)-4000, 0):])
	}
	return s, nil
}

// createBucket waits until the bucket exists, and can store an object.
func (s *Server) createBucket(ctx context.Context) error {
	client, err := minio.New(s.addr, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: region, MaxRetries: 1})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	// The first write may succeed at once, while the following ones wait many seconds for the bucket's volumes.
	const writes = 5
	probe := []byte("ready")
	for written := 0; ; {
		made := client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}) // it may exist by now
		_, err := client.PutObject(ctx, Bucket, "ready", bytes.NewReader(probe), int64(len(probe)), minio.PutObjectOptions{})
		if err == nil {
			written++
		}
		if written == writes {
			return client.RemoveObject(ctx, Bucket, "ready", minio.RemoveObjectOptions{})
		}

		select {
		case <-s.exited:
			return errors.New("it has exited")
		case <-ctx.Done():
			return errors.Join(made, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Env returns the variables that point the command distgear at the server.
func (s *Server) Env() []string {
	return []string{"AWS_ENDPOINT_URL_S3=http://" + s.addr, "AWS_REGION=" + region, "AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey}
}

// Stop kills the server, and waits for it.
func (s *Server) Stop() {
	_ = s.process.Kill() // it may have exited
	<-s.exited

	for _, port := range s.ports { // no flag moves these sockets
		sockets, _ := filepath.Glob("/tmp/seaweedfs-*-grpc-" + port + ".sock")
		for _, socket := range sockets {
			_ = os.Remove(socket)
		}
	}
}
