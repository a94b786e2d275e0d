package codec_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/codec"
)

// A payment has what protoc-gen-go generates for a message with a oneof.
type (
	payment struct {
		Method isPaymentMethod `protobuf_oneof:"method"`
	}
	isPaymentMethod interface{ isPaymentMethod() }
	paymentAccount  struct{ Account int64 }
	paymentRefund   struct{ Refund *payment }
	messageInfo     struct{ OneofWrappers []any }
)

func (*paymentAccount) isPaymentMethod() {}
func (*paymentRefund) isPaymentMethod()  {}
func (m *messageInfo) Type() any         { return m }

func (*payment) ProtoReflect() *messageInfo {
	return &messageInfo{[]any{(*paymentAccount)(nil), (*paymentRefund)(nil)}}
}

func TestOneof(t *testing.T) {
	values := codec.ForRoundTrip[*payment]()
	for _, sent := range []*payment{{}, {&paymentAccount{}}, {&paymentRefund{&payment{&paymentAccount{1<<53 + 1}}}}} {
		data, err := values.Append(nil, sent)
		got, decodeErr := values.New(data)
		if err != nil || decodeErr != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("%s: %v, %v", data, err, decodeErr)
		}
		if clone := values.Clone(sent); !reflect.DeepEqual(clone, sent) || sent.Method != nil && clone.Method == sent.Method {
			t.Errorf("%s: the clone is %+v", data, clone)
		}
	}

	for stored, want := range map[string]string{
		`j{"Method":{"Voucher":0}}`:                         "no case for",
		`j{"Method":{"Refund":{"Method":null,"Note":"a"}}}`: "Method.Refund.Note, which the type lacks",
	} {
		if _, err := values.New([]byte(stored)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", stored, err)
		}
	}
}
