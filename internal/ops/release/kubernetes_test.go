//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/test/testkit"
)

// An object has the fields of a Kubernetes object that the tests read.
type object struct {
	text []byte

	APIVersion, Kind string
	Metadata         metadata
	Spec             struct {
		Replicas             int
		ServiceName          string
		Selector             map[string]any
		VolumeClaimTemplates []struct{ Metadata metadata }
		Template             struct {
			Metadata metadata
			Spec     pod
		}
	}
}

type metadata struct {
	Name, Namespace string
	Labels          map[string]any
}

type pod struct {
	Containers []container
	Volumes    []struct {
		Name      string
		Secret    struct{ SecretName string }
		ConfigMap struct{ Name string }
	}
}

type container struct {
	Image string
	Args  []string
	Env   []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     struct{ FieldPath string }
			SecretKeyRef struct{ Name, Key string }
		}
	}
	Ports []struct {
		Name          string
		ContainerPort json.Number
	}
	VolumeMounts []struct{ Name, MountPath string }

	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type probe struct {
	Exec    struct{ Command []string }
	HTTPGet struct{ Path, Port, Scheme string }
}

// readManifest returns all objects of a file, and the one among them that has pods.
func readManifest(t *testing.T, name string) (objects []object, workload object) {
	for text := range bytes.SplitSeq(readFile(t, root, "deploy/kubernetes", name), []byte("\n---\n")) {
		var value any
		must(t, yaml.Unmarshal(text, &value))
		data, err := json.Marshal(value) // JSON matches fields without tags
		must(t, err)

		o := object{text: text}
		must(t, json.Unmarshal(data, &o))
		if objects = append(objects, o); len(o.Spec.Template.Spec.Containers) > 0 {
			workload = o
		}
	}
	return objects, workload
}

// TestKubernetes_Runs does with the manifests what a kubelet would, with processes for containers.
func TestKubernetes_Runs(t *testing.T) {
	testkit.InStep(t, "ship", "it builds the command and runs a deployment")
	t.Parallel()
	_, set := readManifest(t, "hubs.yaml")
	var names []string
	for i := range 3 {
		names = append(names, fmt.Sprintf("%s-%d.%s.%s.svc", set.Metadata.Name, i, set.Spec.ServiceName, set.Metadata.Namespace))
	}
	s := newSite(t, names...)

	c := set.Spec.Template.Spec.Containers[0]
	mounts := map[string]string{}
	for _, m := range c.VolumeMounts {
		mounts[m.Name] = m.MountPath
	}
	for i := range s.hosts {
		h := &s.hosts[i]
		c.configure(t, h, set.Metadata.Namespace)
		for _, v := range set.Spec.Template.Spec.Volumes {
			switch {
			case v.Secret.SecretName == "hub-tls":
				s.installCertificates(h, "hub", mounts[v.Name])
			case v.ConfigMap.Name == "hub-rights":
				s.installRights(h, mounts[v.Name])
			}
		}
	}
	s.checkCluster(mounts[set.Spec.VolumeClaimTemplates[0].Metadata.Name])

	addresses := map[string]string{}
	for _, p := range c.Ports {
		addresses[p.Name] = s.hosts[0].addresses[p.ContainerPort.String()]
	}
	kubelet := newClient(t, filepath.Join(s.certs, "hub"), "")
	for _, p := range []probe{c.StartupProbe, c.LivenessProbe} {
		must(t, kubelet.send("GET", p.HTTPGet.Scheme+"://"+addresses[p.HTTPGet.Port]+p.HTTPGet.Path, nil))
	}

	_, deployment := readManifest(t, "workers.yaml")
	var workers []*host
	for i := range deployment.Spec.Replicas {
		workers = append(workers, s.newPod(&deployment, i))
	}
	_, job := readManifest(t, "home.yaml")
	s.checkWorkers(s.newPod(&job, 0), workers...)
	t.Run("copies", s.checkCopies) // they end before the hubs
	t.Run("one active copy", s.checkActivePods)
}

// newPod returns a host for a pod of a workload. A secret NAME-tls has the certificates of NAME.
func (s *site) newPod(workload *object, number int) *host {
	h := &host{name: fmt.Sprint(workload.Metadata.Name, "-", number), root: s.t.TempDir()}
	spec := workload.Spec.Template.Spec
	spec.Containers[0].configure(s.t, h, workload.Metadata.Namespace)

	for _, v := range spec.Volumes {
		for _, m := range spec.Containers[0].VolumeMounts {
			if name, ok := strings.CutSuffix(v.Secret.SecretName, "-tls"); ok && m.Name == v.Name {
				s.installCertificates(h, name, m.MountPath)
			}
		}
	}
	return h
}

// configure gives a host the container's commands and environment.
func (c *container) configure(t *testing.T, h *host, namespace string) {
	name, _, _ := strings.Cut(h.name, ".")
	fields := map[string]string{"metadata.name": name, "metadata.namespace": namespace}
	secrets := map[struct{ Name, Key string }]string{{"hub-token", "token"}: token}

	h.args, h.ready = slices.Concat(imageCommand(t, "ENTRYPOINT"), c.Args), c.ReadinessProbe.Exec.Command
	for _, e := range c.Env {
		value := e.Value + fields[e.ValueFrom.FieldRef.FieldPath] + secrets[e.ValueFrom.SecretKeyRef]
		h.env = append(h.env, e.Name+"="+value)
		for i, arg := range h.args {
			h.args[i] = strings.ReplaceAll(arg, "$("+e.Name+")", value)
		}
	}
}

// TestKubernetes_References checks what an API server does not.
func TestKubernetes_References(t *testing.T) {
	for _, name := range []string{"hubs.yaml", "copies.yaml", "active.yaml"} {
		objects, workload := readManifest(t, name)
		for _, o := range objects {
			selector := o.Spec.Selector
			if labels, ok := selector["matchLabels"].(map[string]any); ok {
				selector = labels
			}
			if o.Kind != "Namespace" && !maps.Equal(selector, workload.Spec.Template.Metadata.Labels) {
				t.Errorf("%s %s selects %v, not the pods of %s", o.Kind, o.Metadata.Name, selector, name)
			}
		}
	}

	_, set := readManifest(t, "hubs.yaml")
	_, deployment := readManifest(t, "workers.yaml")
	for _, o := range []object{set, deployment} {
		if image := o.Spec.Template.Spec.Containers[0].Image; image != "distgear:"+distgear.Version {
			t.Errorf("the image of %s is %s, the version %s", o.Metadata.Name, image, distgear.Version)
		}
	}
}

// TestKubernetes_Valid creates the objects at a real API server, which must not even warn.
func TestKubernetes_Valid(t *testing.T) {
	testkit.InStep(t, "ship", "it needs kube-apiserver and etcd")
	t.Parallel()
	server, admin := startAPIServer(t)
	create := func(o object) error {
		path := "/apis/" + o.APIVersion
		if o.APIVersion == "v1" {
			path = "/api/v1"
		}
		if o.Metadata.Namespace != "" {
			path += "/namespaces/" + o.Metadata.Namespace
		}
		return admin.send("POST", server+path+"/"+strings.ToLower(o.Kind)+"s?fieldValidation=Strict", o.text)
	}

	objects, set := readManifest(t, "hubs.yaml")
	workers, _ := readManifest(t, "workers.yaml")
	home, _ := readManifest(t, "home.yaml")
	copies, _ := readManifest(t, "copies.yaml")
	active, _ := readManifest(t, "active.yaml")
	for _, o := range slices.Concat(objects, workers, home, copies, active) {
		must(t, create(o))
	}

	// The server is as strict as this test assumes.
	for want, line := range map[string]string{"unknown field": "runAsNoRoot: true", "violate PodSecurity": "runAsNonRoot: false"} {
		faulty := set
		faulty.text = bytes.Replace(set.text, []byte("runAsNonRoot: true"), []byte(line), 1)
		if err := create(faulty); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: %v", line, err)
		}
	}
}

func startAPIServer(t *testing.T) (url string, admin client) {
	dir, free := t.TempDir(), testkit.FreeAddrs(t, 3)
	keys, err := certs.Issue(t.TempDir(), certs.Request{Name: "api", Hosts: []string{"127.0.0.1"}})
	must(t, err)
	writeFile(t, dir+"/tokens", []byte("admin-token,admin,1,system:masters\n"))

	store, peer := "http://"+free[0], "http://"+free[1]
	start(t, "etcd", nil, "etcd", "--listen-client-urls", store, "--advertise-client-urls", store,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)

	ip, port, _ := strings.Cut(free[2], ":")
	url, admin = "https://"+free[2], newClient(t, keys, "admin-token")
	start(t, "kube-apiserver", nil, "kube-apiserver", "--etcd-servers", store, "--token-auth-file", dir+"/tokens",
		"--bind-address", ip, "--advertise-address", ip, "--secure-port", port, "--endpoint-reconciler-type", "none",
		"--tls-cert-file", keys+"/tls.crt", "--tls-private-key-file", keys+"/tls.key", "--service-cluster-ip-range", "192.0.2.0/24",
		"--service-account-issuer", url, "--service-account-key-file", keys+"/tls.crt", "--service-account-signing-key-file", keys+"/tls.key")
	await(t, func() error { return admin.send("GET", url+"/readyz", nil) })
	return url, admin
}

type client struct {
	http  *http.Client
	token string
}

// newClient returns a client that trusts the ca.crt in dir, and has no certificate.
func newClient(t *testing.T, dir, token string) client {
	trusted := t.TempDir()
	writeFile(t, trusted+"/ca.crt", readFile(t, dir, "ca.crt"))
	set, err := certs.Open(trusted, slog.Default())
	must(t, err)
	return client{&http.Client{Timeout: testkit.Patience, Transport: &http.Transport{TLSClientConfig: set.Client()}}, token}
}

// send returns an error if the request fails, or the response has a warning.
func (c client) send(method, url string, body []byte) error {
	request, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/yaml")
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}

	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if warnings := response.Header["Warning"]; response.StatusCode >= 300 || len(warnings) > 0 {
		return fmt.Errorf("%s %s: %s %s %.1000s", method, url, response.Status, warnings, text)
	}
	return err
}
