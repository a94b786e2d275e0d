package hub

import (
	"strings"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/net/broker"
)

// isPoolClient reports whether a claim is that of a standing worker or of an uploader.
func isPoolClient(claim string) bool {
	return isUploader(claim) || strings.HasPrefix(claim, pool.WorkerClaim)
}

func isUploader(claim string) bool { return strings.HasPrefix(claim, pool.UploadClaim) }

// isOwnPoolRequest reports whether a worker or an uploader may send a message. Only a connection with
// the claim of an uploader, which needs the right upload, may make an offer.
func isOwnPoolRequest(s *broker.Sender, message []byte) bool {
	r, ok := pool.ParseRequest(message)
	if !ok || message[0] != '\n' || r.From != s.Life {
		return false
	}
	if isUploader(s.Name) {
		return r.Worker == nil && r.Fetch == nil
	}
	return r.Offer == nil && r.Put == nil && (r.Worker == nil || pool.WorkerClaim+r.Worker.Name == s.Name)
}

// Sign implements broker.Signer, so that the audit has the identity of an uploader.
func (*policy) Sign(s *broker.Sender, identity string, message []byte) []byte {
	if isUploader(s.Name) {
		return pool.Sign(message, identity)
	}
	return message
}
