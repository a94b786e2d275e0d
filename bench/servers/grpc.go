package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A protoMessage is an encoded protocol buffer. The clients write and read its fields by number, which saves the
// generated code of each server.
type protoMessage []byte

func textField(number protowire.Number, text string) protoMessage {
	return protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), text)
}

func intField(number protowire.Number, value int64) protoMessage {
	return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(value))
}

func messageField(number protowire.Number, fields ...protoMessage) protoMessage {
	return textField(number, string(slices.Concat(fields...)))
}

// field returns the content of the first field with the number, or nil. A varint stays encoded.
func (m protoMessage) field(number protowire.Number) protoMessage {
	for len(m) > 0 {
		found, wireType, size := protowire.ConsumeField(m)
		if size < 0 {
			return nil
		}
		if found == number {
			content := m[protowire.SizeTag(found):size]
			if wireType == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			return content
		}
		m = m[size:]
	}
	return nil
}

func (m protoMessage) text(number protowire.Number) string { return string(m.field(number)) }
func (m protoMessage) isTrue(number protowire.Number) bool { return m.text(number) == "\x01" }

// A grpcStatus is a status code other than OK, as the server sends it.
type grpcStatus string

const (
	grpcCancelled          grpcStatus = "1"
	grpcNotFound           grpcStatus = "5"
	grpcFailedPrecondition grpcStatus = "9"
	grpcUnavailable        grpcStatus = "14"
)

func (s grpcStatus) Error() string { return "gRPC status " + string(s) }

func newGRPCTransport() *http.Transport {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return transport
}

// A message follows a byte that says whether it is compressed, and four with its size.
const grpcPrefixSize = 5

func frameGRPC(fields ...protoMessage) []byte {
	message := slices.Concat(fields...)
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

func newGRPCRequest(ctx context.Context, address, method string, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/"+method, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/grpc")
	r.Header.Set("TE", "trailers")
	return r, nil
}

// callGRPC calls a unary method, such as "package.Service/Method", at the next copy.
func (t *trial) callGRPC(method string, request ...protoMessage) (protoMessage, error) {
	return atNextCopy(t, func(address string) (protoMessage, error) {
		return t.callGRPCAt(t.grpc[rand.IntN(len(t.grpc))], address, method, request...)
	})
}

func (t *trial) callGRPCAt(via http.RoundTripper, address, method string, request ...protoMessage) (protoMessage, error) {
	ctx, cancel := context.WithTimeout(context.Background(), t.patience)
	defer cancel()

	r, err := newGRPCRequest(ctx, address, method, bytes.NewReader(frameGRPC(request...)))
	if err != nil {
		return nil, err
	}

	what := method + " at " + address
	response, err := via.RoundTrip(r)
	if err != nil {
		return nil, t.classify(what, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, t.classify(what, err)
	}

	// A response without a message has its status in the header.
	get := func(key string) string { return cmp.Or(response.Trailer.Get(key), response.Header.Get(key)) }
	status := grpcStatus(get("Grpc-Status"))
	if status == grpcUnavailable || status == grpcCancelled {
		return nil, t.classify(what, status) // gRPC's usual clients report a broken connection in the same way
	}

	t.answered.Add(1)
	if status != "0" {
		return nil, fmt.Errorf("%s answers %w %.200q", what, status, get("Grpc-Message"))
	}
	if len(body) < grpcPrefixSize {
		return nil, errors.New(what + " answers without a message")
	}
	return body[grpcPrefixSize:], nil
}
