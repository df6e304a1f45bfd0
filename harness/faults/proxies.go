package faults

import (
	"errors"
	"fmt"
	"net/url"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults/proxy"
	"mailproof/harness/infra"
)

// Proxies stand between the system under test and its servers. The harness itself goes to
// the servers. A proxy is nil if its server does not run.
type Proxies struct {
	Postgres, RabbitMQ, Kafka *proxy.Proxy
}

// StartProxies starts a proxy in front of each server of the stack.
func StartProxies(stack infra.Stack) (_ *Proxies, err error) {
	p := &Proxies{}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Close())
		}
	}()
	if p.Postgres, err = proxyOf(proxy.Postgres, stack.Postgres().URL("postgres")); err != nil || stack.RabbitMQ() == nil {
		return p, err
	}
	if p.RabbitMQ, err = proxyOf(proxy.RabbitMQ, stack.RabbitMQ().URLs("/")...); err != nil {
		return nil, err
	}
	p.Kafka, err = proxy.Start(proxy.Kafka, stack.Kafka().Brokers()...)
	return p, err
}

func proxyOf(protocol proxy.Protocol, urls ...string) (*proxy.Proxy, error) {
	nodes := make([]string, len(urls))
	for i, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("address of a server: %w", err)
		}
		nodes[i] = u.Host
	}
	return proxy.Start(protocol, nodes...)
}

// To returns the proxy in front of a server.
func (p *Proxies) To(server evidence.Server) *proxy.Proxy {
	return map[evidence.Server]*proxy.Proxy{evidence.Postgres: p.Postgres, evidence.RabbitMQ: p.RabbitMQ, evidence.Kafka: p.Kafka}[server]
}

func (p *Proxies) all() []*proxy.Proxy {
	if p == nil {
		return nil
	}
	return slices.DeleteFunc([]*proxy.Proxy{p.Postgres, p.RabbitMQ, p.Kafka}, func(one *proxy.Proxy) bool { return one == nil })
}

// AddrOf returns the address at which the system reaches the server at host:port.
func (p *Proxies) AddrOf(server string) string {
	for _, one := range p.all() {
		if addr, ok := one.Addr(server); ok {
			return addr
		}
	}
	return server
}

// Close ends the proxies. p may be nil.
func (p *Proxies) Close() error {
	var errs []error
	for _, one := range p.all() {
		errs = append(errs, one.Close())
	}
	return errors.Join(errs...)
}
