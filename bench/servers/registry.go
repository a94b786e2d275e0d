package main

import (
	"crypto/sha256"
	"fmt"
	"net/http"
)

// newRegistry models crane's registry of container images: an upload in chunks continues after a fault at any
// point, its ID is new, and blobs and tags stay.
func newRegistry(t *trial) model {
	const repository = "/v2/judged"
	var uploads uniqueSet

	moveTag := func() error {
		path := t.name(repository + "/manifests/tag")
		c := t.watch(path, "", func() (string, error) { return t.fetch(path) })
		return t.overwrite(c, func(manifest string) (err error) {
			if manifest == "" {
				_, err = t.expect(http.StatusAccepted, "DELETE "+path, "")
			} else {
				_, err = t.expect(http.StatusCreated, "PUT "+path, manifest, "Content-Type", "application/vnd.oci.image.manifest.v1+json")
			}
			return err
		})
	}

	return modelOfFlows(func() flow {
		blob := t.name("the content of blob ")
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(blob)))
		var upload string

		begin := func() error {
			a, err := t.expect(http.StatusAccepted, "POST "+repository+"/blobs/uploads/", "")
			if err != nil {
				return err
			}
			upload = a.location().Path
			return uploads.add("the upload", upload)
		}
		sendChunk := func(from, to int) func() error {
			return func() error {
				_, err := t.expect(http.StatusAccepted, "PATCH "+upload, blob[from:to], "Content-Range", fmt.Sprintf("%d-%d", from, to-1))
				return err
			}
		}
		finish := func() error {
			c := t.watch("the blob "+digest, "", func() (string, error) { return t.fetch(repository + "/blobs/" + digest) })
			return c.change(blob, func() error {
				_, err := t.expect(http.StatusCreated, "PUT "+upload+"?digest="+digest, "")
				return err
			})
		}
		return flow{begin, sendChunk(0, 10), sendChunk(10, len(blob)), finish, moveTag}
	})
}
