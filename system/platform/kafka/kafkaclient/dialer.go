package kafkaclient

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// patience is how long a broker may take to answer before the other seeds are asked.
	patience = 500 * time.Millisecond
	// probeTimeout is what franz-go gives a connection.
	probeTimeout = 10 * time.Second
	defaultPort  = "9092"
)

var errSilent = errors.New("the broker is silent, while another one answers")

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialer opens the connections of one client.
type dialer struct {
	seeds   []string
	connect dialFunc
	client  context.Context // ends the probes

	mu     sync.Mutex
	probes map[string]*probe // the newest of each address
}

// probe is one request to a broker, on a connection of its own: before a login, a broker answers only one on each.
type probe struct {
	// overdue is when the broker counts as silent.
	overdue time.Time
	// done is closed once the other fields are set.
	done     chan struct{}
	answered bool
	took     time.Duration
}

func newDialer(seeds []string, connect dialFunc) *dialer {
	d := &dialer{connect: connect, probes: map[string]*probe{}}
	for _, seed := range seeds {
		if _, _, err := net.SplitHostPort(seed); err != nil {
			seed = net.JoinHostPort(strings.Trim(seed, "[]"), defaultPort)
		}
		d.seeds = append(d.seeds, seed)
	}
	return d
}

// OnNewClient implements [kgo.HookNewClient], which runs before the first dial.
func (d *dialer) OnNewClient(client *kgo.Client) { d.client = client.Context() }

func (d *dialer) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	others := slices.DeleteFunc(slices.Clone(d.seeds), func(seed string) bool { return seed == addr })
	if len(others) > 0 && d.isSilent(ctx, addr, others) {
		// franz-go treats this like a refused connection: it tries the next broker, or looks for the new leader or coordinator.
		return nil, &net.OpError{Op: "dial", Net: network + " " + addr, Err: errSilent}
	}
	return d.connect(ctx, network, addr)
}

// isSilent reports whether one of the others answers while the probe of addr is overdue. A probe that fails in time does
// not count, because the client's own connection then fails with the real cause.
func (d *dialer) isSilent(ctx context.Context, addr string, others []string) bool {
	own := d.probe(addr)
	select {
	case <-own.done:
		if own.answered || time.Now().Before(own.overdue) {
			return false
		}
	case <-ctx.Done():
		return false
	case <-time.After(time.Until(own.overdue)):
	}
	probes := []*probe{own}
	for _, other := range others {
		probes = append(probes, d.probe(other))
	}
	return awaitAnswer(ctx, probes) && !own.hasAnswered()
}

// awaitAnswer reports whether any probe is answered before ctx ends.
func awaitAnswer(ctx context.Context, probes []*probe) bool {
	finished := make(chan *probe, len(probes))
	for _, p := range probes {
		go func() {
			<-p.done
			finished <- p
		}()
	}
	for range probes {
		select {
		case p := <-finished:
			if p.answered {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
	return false
}

func (p *probe) hasAnswered() bool {
	select {
	case <-p.done:
		return p.answered
	default:
		return false
	}
}

// probe returns the probe of addr that is under way, or starts one. A broker that has answered the last one late gets
// twice that time, or a slow one could never be reached.
func (d *dialer) probe(addr string) *probe {
	d.mu.Lock()
	defer d.mu.Unlock()
	limit := patience
	if last := d.probes[addr]; last != nil {
		select {
		case <-last.done:
		default:
			return last
		}
		if last.answered {
			limit = max(patience, 2*last.took)
		}
	}
	began := time.Now()
	p := &probe{overdue: began.Add(limit), done: make(chan struct{})}
	d.probes[addr] = p
	go func() {
		defer close(p.done)
		p.answered = d.askVersions(addr) == nil
		p.took = time.Since(began)
	}()
	return p
}

// askVersions sends the request that every broker answers without a login, and discards the response.
func (d *dialer) askVersions(addr string) error {
	ctx, cancel := context.WithTimeout(d.client, probeTimeout)
	defer cancel()
	conn, err := d.connect(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // at the limit, or on return
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("probe")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)
	if _, err := conn.Write(request); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, conn, int64(size))
	return err
}
