package proxybase

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// KafkaCall is the header of a request, which is needed to read the request and its response.
type KafkaCall struct {
	Key     kmsg.Key
	Version int16
	ID      uint32
}

// KafkaCallOf reads a request without its size.
func KafkaCallOf(request []byte) KafkaCall {
	r := kbin.Reader{Src: request}
	return KafkaCall{Key: kmsg.Key(r.Int16()), Version: r.Int16(), ID: r.Uint32()}
}

// Request returns an empty one of this kind, and the body of a request without its size.
func (c KafkaCall) Request(request []byte) (empty kmsg.Request, body []byte, err error) {
	r := kbin.Reader{Src: request}
	empty = c.Key.Request()
	empty.SetVersion(c.Version)
	r.Span(8)
	r.NullableString() // the client's id
	hasTags := empty.IsFlexible() && r.Int8() != 0
	if c.Version > empty.MaxVersion() || hasTags {
		return nil, nil, c.tooNew()
	}
	return empty, r.Src, nil
}

// Response reads one without its size.
func (c KafkaCall) Response(message []byte) (kmsg.Response, error) {
	r := kbin.Reader{Src: message}
	response := c.Key.Response()
	response.SetVersion(c.Version)
	r.Span(4)
	hasTags := response.IsFlexible() && r.Int8() != 0
	if c.Version > response.MaxVersion() || hasTags {
		return nil, c.tooNew()
	}
	if err := response.ReadFrom(r.Src); err != nil {
		return nil, fmt.Errorf("response to %s: %w", c.Key.Name(), err)
	}
	return response, nil
}

// tooNew is also the error of a header with tags, which no version has so far.
func (c KafkaCall) tooNew() error {
	return fmt.Errorf("a version of %s is newer than the proxy", c.Key.Name())
}

// Encode returns a response as it goes on the wire, with its size.
func (c KafkaCall) Encode(response kmsg.Response) []byte {
	whole := binary.BigEndian.AppendUint32(make([]byte, 4), c.ID)
	if response.IsFlexible() {
		whole = append(whole, 0) // the header has no tags
	}
	whole = response.AppendTo(whole)
	binary.BigEndian.PutUint32(whole, uint32(len(whole)-4))
	return whole
}

// NamesBrokers reports whether the response has the addresses of brokers.
func (c KafkaCall) NamesBrokers() bool {
	return c.Key == kmsg.Metadata || c.Key == kmsg.FindCoordinator || c.Key == kmsg.DescribeCluster
}

// Redirected returns such a response, with its size, and with the proxy's address in the place of
// each broker's. Otherwise clients would go around the proxy.
func (c KafkaCall) Redirected(message []byte, proxy netip.AddrPort) ([]byte, error) {
	response, err := c.Response(message)
	if err != nil {
		return nil, err
	}
	host, port := proxy.Addr().String(), int32(proxy.Port())
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			r.Brokers[i].Host, r.Brokers[i].Port = host, port
		}
	case *kmsg.DescribeClusterResponse:
		for i := range r.Brokers {
			r.Brokers[i].Host, r.Brokers[i].Port = host, port
		}
	case *kmsg.FindCoordinatorResponse:
		r.Host, r.Port = host, port
		for i := range r.Coordinators {
			r.Coordinators[i].Host, r.Coordinators[i].Port = host, port
		}
	}
	return c.Encode(response), nil
}

// KafkaErrorCodes returns one for each part of a Produce, OffsetCommit or EndTxn; 0 means that it was done.
func KafkaErrorCodes(response kmsg.Response) (codes []int16) {
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				codes = append(codes, p.ErrorCode)
			}
		}
	case *kmsg.OffsetCommitResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				codes = append(codes, p.ErrorCode)
			}
		}
	case *kmsg.EndTxnResponse:
		codes = append(codes, r.ErrorCode)
	}
	return codes
}
