//go:build linux

package application

import (
	"bytes"
	"sync"
)

// maxBodyBytes bounds the emails that [Mail.Body] can return, all together.
const maxBodyBytes = 64 << 20

// bodies are the latest emails that the mail servers have read, by their hash. The zero value is empty.
type bodies struct {
	mu     sync.Mutex
	byHash map[string][]byte
	order  []string
	size   int
}

func (b *bodies) add(hash string, email []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byHash == nil {
		b.byHash = map[string][]byte{}
	}
	if _, known := b.byHash[hash]; known {
		return
	}
	b.byHash[hash], b.order, b.size = bytes.Clone(email), append(b.order, hash), b.size+len(email)
	for ; b.size > maxBodyBytes; b.order = b.order[1:] {
		b.size -= len(b.byHash[b.order[0]])
		delete(b.byHash, b.order[0])
	}
}
