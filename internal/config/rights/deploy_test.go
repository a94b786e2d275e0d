package rights

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"testing"
)

// The file that docs/operating/deploying.md installs has an entry for each folder that `distgear certs` makes there.
func TestDeployedFile(t *testing.T) {
	file, err := Open("../../../deploy/rights.yaml", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}

	for name, right := range map[string]Right{"hub": Hub, "admin": Operate, "prometheus": Metrics, "app": Join, "worker": Join, "home": Upload} {
		id, _ := file.Table().ByCertificate(&x509.Certificate{Subject: pkix.Name{CommonName: name}})
		if !id.May(right) || id.May(Hub) != (name == "hub") || id.May(Upload) != (name == "hub" || name == "home") {
			t.Errorf("the certificate %q has the identity %+v", name, id)
		}
	}
}
