package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// fileLocksKind gives all copies one folder for their files, as a shared volume would.
func fileLocksKind() kind {
	return kind{newModel: newFileLocks, launch: launch{
		port: 6065, env: []string{"WD_DIRECTORY=files", "WD_PERMISSIONS=CRUD"}, greeting: httpGreeting,
		prepare: func(dir string) error { return os.Mkdir(filepath.Join(dir, "files"), 0o755) },
	}}
}

// fileLocks models hacdias/webdav: a file has one lock at a time, which holds until it is released or expires, and
// an upload that breaks leaves no mark on its file or its lock.
type fileLocks struct {
	*trial
	tokens uniqueSet
}

func newFileLocks(t *trial) model {
	l := &fileLocks{trial: t}
	return model{story: l.compete, spans: []span{l.letExpire, l.breakUploads}}
}

// lock returns the token of a new lock, or "" if the file is locked.
func (l *fileLocks) lock(path string, lifetime time.Duration) (string, error) {
	const exclusive = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`
	a, err := l.send("LOCK "+path, exclusive, "Timeout", fmt.Sprint("Second-", lifetime.Seconds()))
	if err != nil || a.status == http.StatusLocked {
		return "", err
	}
	token := a.header.Get("Lock-Token")
	if token == "" {
		return "", a.unexpected()
	}
	return token, l.tokens.add("the lock token", token)
}

// write reports whether the file can be written with the token, or without one if that is empty.
func (l *fileLocks) write(path, token string) (bool, error) {
	var header []string
	if token != "" {
		header = []string{"If", "(" + token + ")"}
	}
	a, err := l.send("PUT "+path, "text", header...)
	if err == nil && !slices.Contains([]int{http.StatusCreated, http.StatusLocked, http.StatusPreconditionFailed}, a.status) {
		err = a.unexpected()
	}
	return a.status == http.StatusCreated, err
}

// readLock returns "free" or "locked". Neither write succeeds while a request that has lost its client still runs.
func (l *fileLocks) readLock(path, token string) (state string, err error) {
	stuck := eventually(l.patience, func() error {
		if state, err = l.tryWrites(path, token); state == "" && err == nil {
			return fmt.Errorf("nobody can write %s, although no upload is running", path)
		}
		return nil
	})
	return state, cmp.Or(stuck, err)
}

// tryWrites returns "" if the file can be written neither without the token nor with it.
func (l *fileLocks) tryWrites(path, token string) (state string, err error) {
	if ok, err := l.write(path, ""); ok || err != nil {
		return "free", err
	}
	if token == "" {
		return "", nil
	}
	if ok, err := l.write(path, token); ok || err != nil {
		return "locked", err
	}
	return "", nil
}

// compete has several clients ask for one lock at once. Half of the winners release it again.
func (l *fileLocks) compete() error {
	path, tokens := l.name("/file"), make([]string, copies)
	err := worst(atOnce(copies, func(i int) (err error) {
		tokens[i], err = l.lock(path, time.Hour)
		return err
	}))

	tokens = slices.DeleteFunc(tokens, func(token string) bool { return token == "" })
	if len(tokens) > 1 || len(tokens) == 0 && err == nil {
		return fmt.Errorf("%d clients get the lock of %s", len(tokens), path)
	}
	if err != nil {
		return err
	}

	c := l.watch(path, "locked", func() (string, error) { return l.readLock(path, tokens[0]) })
	if rand.IntN(2) == 0 {
		return c.check()
	}
	return c.change("free", func() error {
		_, err := l.expect(http.StatusNoContent, "UNLOCK "+path, "", "Lock-Token", tokens[0])
		return err
	})
}

// letExpire takes a lock for two seconds. It must end neither before that time nor long after it.
func (l *fileLocks) letExpire() (func() error, error) {
	const lifetime = 2 * time.Second
	path, asked := l.name("/expiring"), time.Now()
	_, err := l.lock(path, lifetime)
	granted := time.Now()

	return func() error {
		for {
			began := time.Now()
			isFree, err := l.write(path, "")
			switch {
			case err != nil, isFree && time.Since(asked) > lifetime-clockSlack:
				return err
			case isFree:
				return fmt.Errorf("a lock for %v has ended after %v", lifetime, time.Since(asked))
			case began.Sub(granted) > lifetime+clockSlack:
				return fmt.Errorf("a lock for %v holds after %v", lifetime, began.Sub(granted))
			}
			time.Sleep(lifetime / 10)
		}
	}, err
}

// breakUploads begins two uploads at each copy, of which one has a lock. The server keeps other writers out until
// an upload ends. Each connection then breaks, by the fault or after it.
func (l *fileLocks) breakUploads() (func() error, error) {
	var checks flow
	for _, address := range slices.Repeat(l.addresses[:], 2) {
		path, token, state := l.name("/upload"), "", "free"
		if len(checks) >= copies {
			var err error
			if token, err = l.lock(path, time.Hour); err != nil {
				return nil, err
			}
			state = "locked"
		}

		conn, err := l.beginUpload(address, path, token)
		if err != nil {
			return nil, err
		}
		c := &cell{name: path, allowed: []string{state}, read: func() (string, error) {
			conn.Close()
			return l.readLock(path, token)
		}}
		checks = append(checks, c.check)
	}
	return checks.run, nil
}

// beginUpload returns when the server asks for the body, and so has marked the file.
func (l *fileLocks) beginUpload(address, path, token string) (net.Conn, error) {
	conn, err := l.dialPort(address, "6065")
	if err != nil {
		return nil, err
	}
	l.atEnd(func() { conn.Close() })

	// A client that never gave up would keep a stopping copy for its whole grace.
	time.AfterFunc(3*time.Second, func() { conn.Close() })

	request := "PUT " + path + " HTTP/1.1\r\nHost: files\r\nContent-Length: 4\r\nExpect: 100-continue\r\n"
	if token != "" {
		request += "If: (" + token + ")\r\n"
	}
	fmt.Fprint(conn, request+"\r\n")

	var protocol, status string
	if _, err := fmt.Fscan(conn, &protocol, &status); err != nil {
		return nil, l.classify("PUT "+path, err)
	}
	if status != "100" {
		return nil, fmt.Errorf("PUT %s answers %s", path, status)
	}
	return conn, nil
}
