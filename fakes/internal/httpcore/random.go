package httpcore

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"uuid"
)

// Random makes ids: the same ones for the same seed and order of requests.
type Random struct {
	mu  sync.Mutex
	src *rand.ChaCha8
}

func NewRandom(seed uint64) *Random {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	return &Random{src: rand.NewChaCha8(key)}
}

func (r *Random) Bytes(n int) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := make([]byte, n)
	_, _ = r.src.Read(b) // never fails
	return b
}

// UUID returns a UUID of version 4.
func (r *Random) UUID() string {
	id := uuid.UUID(r.Bytes(16))
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id.String()
}
