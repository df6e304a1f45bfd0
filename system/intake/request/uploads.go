package request

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/contract"
)

const (
	smallBody  = 512 << 10 // the fields fit: only attachments need a place
	maxUploads = 8
)

// uploads bounds the memory of large bodies. Whether one is urgent may stand in its last bytes, so no
// place can be kept for those. Instead, one that has waited in vain takes the place of a much slower one.
type uploads struct {
	places  places
	garbage atomic.Int64 // bytes of the bodies since the last collection

	mu       sync.Mutex
	arriving []*upload
}

type upload struct {
	all    *uploads
	began  time.Time
	urgent bool   // as far as its beginning shows
	body   []byte // nil: it has lost its place
}

var (
	errTooSlow = fmt.Errorf("the body arrived too slowly, and there are %w", errBusy)
	saysUrgent = regexp.MustCompile(`"urgent"\s*:\s*true`)
)

// read returns a body of at most one byte beyond the limit. The caller calls done when it no longer
// needs it, also after an error. size is -1 if it is not known.
func (all *uploads) read(ctx context.Context, r io.Reader, size int64) (body []byte, done func(), err error) {
	u := &upload{all: all, began: time.Now()}
	if u.body, err = io.ReadAll(io.LimitReader(r, smallBody)); err != nil || len(u.body) < smallBody {
		return u.body, func() {}, err
	}
	u.urgent = saysUrgent.Match(u.body)
	speed := u.speed() // without the wait
	if _, err := all.places.take(ctx); err != nil && (ctx.Err() != nil || !all.displace(speed/2)) {
		return nil, func() {}, err
	}
	u.body = slices.Grow(u.body, max(0, int(size)-smallBody))
	all.mu.Lock()
	all.arriving = append(all.arriving, u)
	all.mu.Unlock()

	_, err = io.Copy(u, io.LimitReader(r, contract.MaxRequestBytes-smallBody+1))

	all.mu.Lock()
	defer all.mu.Unlock()
	if u.body == nil {
		return nil, func() {}, errTooSlow
	}
	all.remove(u)
	return u.body, func() { <-all.places }, err
}

// collect is called when a large request is no longer needed. It leaves several copies of its body, which
// the services' GOGC would let pile up to four times the memory of the emails that are being sent.
func (all *uploads) collect(bytes int) {
	if all.garbage.Add(int64(bytes)) >= contract.MaxRequestBytes/2 {
		all.garbage.Store(0)
		runtime.GC()
	}
}

// speed is in bytes a second. An urgent upload counts as the fastest, unless it stalls.
func (u *upload) speed() float64 {
	age := time.Since(u.began)
	if u.urgent && age < 30*time.Second {
		return math.Inf(1)
	}
	return float64(len(u.body)) / age.Seconds()
}

// displace frees the memory of the slowest upload, if it is slower than below. The caller then has its place.
func (all *uploads) displace(below float64) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.arriving) == 0 {
		return false
	}
	slowest := slices.MinFunc(all.arriving, func(a, b *upload) int { return cmp.Compare(a.speed(), b.speed()) })
	if slowest.speed() >= below {
		return false
	}
	slowest.body = nil
	all.remove(slowest)
	return true
}

func (all *uploads) remove(u *upload) {
	all.arriving = slices.DeleteFunc(all.arriving, func(other *upload) bool { return other == u })
}

func (u *upload) Write(p []byte) (int, error) {
	u.all.mu.Lock()
	defer u.all.mu.Unlock()
	if u.body == nil {
		return 0, errTooSlow
	}
	u.body = append(u.body, p...)
	return len(p), nil
}
