package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const streamCreation = time.Second

// kinesis models the Kinesis of aws-in-a-box: a stream has each record once and in order, no sequence number comes
// twice, and a new stream becomes active when it is due.
type kinesis struct {
	*trial
	sequenceNumbers uniqueSet
}

type kinesisResponse struct {
	SequenceNumber, ShardIterator string
	Records                       []struct{ Data string }
	StreamDescriptionSummary      struct{ StreamStatus string }
}

func newKinesis(t *trial) model {
	k := &kinesis{trial: t}
	return model{story: k.putRecords, spans: []span{k.activateAcrossFault}}
}

func (k *kinesis) call(action, format string, args ...any) (response kinesisResponse, err error) {
	a, err := k.expect(http.StatusOK, "POST /", fmt.Sprintf(format, args...),
		"Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "Kinesis_20131202."+action)
	if err == nil && a.body != "" && json.Unmarshal([]byte(a.body), &response) != nil {
		err = a.unexpected()
	}
	return response, err
}

func (k *kinesis) create() (stream string, err error) {
	stream = k.name("stream")
	_, err = k.call("CreateStream", `{"StreamName":%q,"ShardCount":1}`, stream)
	return stream, err
}

func (k *kinesis) read(stream string) (data string, err error) {
	start, err := k.call("GetShardIterator", `{"StreamName":%q,"ShardId":"%[1]s@0","ShardIteratorType":"TRIM_HORIZON"}`, stream)
	if err != nil {
		return "", err
	}
	response, err := k.call("GetRecords", `{"ShardIterator":%q}`, start.ShardIterator)
	for _, record := range response.Records {
		data += record.Data
	}
	return data, err
}

func (k *kinesis) putRecords() error {
	stream, err := k.create()
	if err != nil {
		return err
	}
	c := k.watch("the data of "+stream, "", func() (string, error) { return k.read(stream) })
	all := ""
	for _, data := range []string{"AAAA", "BBBB"} {
		all += data
		err := c.change(all, func() error {
			response, err := k.call("PutRecord", `{"StreamName":%q,"PartitionKey":"key","Data":%q}`, stream, data)
			if err != nil {
				return err
			}
			return k.sequenceNumbers.add("the sequence number", response.SequenceNumber)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (k *kinesis) activateAcrossFault() (func() error, error) {
	since := time.Now()
	stream, err := k.create()
	e := expiry{what: "the status CREATING of " + stream, lifetime: streamCreation, since: since, until: time.Now()}
	e.exists = func() (bool, error) {
		response, err := k.call("DescribeStreamSummary", `{"StreamName":%q}`, stream)
		return response.StreamDescriptionSummary.StreamStatus != "ACTIVE", err
	}
	return func() error { return k.awaitExpiry(e) }, err
}
