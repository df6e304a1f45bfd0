// Package kafkaclient makes every Kafka client of the services, so that none takes one silent broker for an outage.
//
// franz-go sends many requests to any broker, in turn to the seeds and to those in the cluster's metadata. It passes over
// one that refuses a connection at once, but waits 10 to 20 s for one that drops it, or accepts it and hangs. A client
// of this package refuses such a connection itself after half a second, provided that another seed answers. If none does, the
// client's own limits apply. No broker is ever removed, so one that recovers is used again.
//
// A connection that is already open when its broker falls silent still costs one request its time limit.
//
// A [GroupReader] reads a consumer group's offsets through such a client.
//
// It must not import any package of the system but retry.
package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// New returns a client of the cluster at seeds. shared are the options of all its clients, such as TLS and the login. They
// override own, and must not make a client consume.
func New(seeds []string, shared []kgo.Opt, own ...kgo.Opt) (*kgo.Client, error) {
	connect, err := dialFuncOf(shared)
	if err != nil {
		return nil, err
	}
	d := newDialer(seeds, connect)
	dialing := []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(d.dial), kgo.WithHooks(d)} // connect does the TLS
	return kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(seeds...)}, own, shared, dialing)...)
}

// dialFuncOf returns how a client with these options connects. Only a client can tell, and this one makes no request.
func dialFuncOf(opts []kgo.Opt) (dialFunc, error) {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	connect, ok := client.OptValue(kgo.Dialer).(dialFunc)
	if !ok {
		return nil, fmt.Errorf("the Kafka client's dialer is a %T", client.OptValue(kgo.Dialer))
	}
	return connect, nil
}
