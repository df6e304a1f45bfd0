package worker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAPlaceIsFreeExactlyWhileFewerThanTheSizeAreInUse(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		const maxSize = 6
		p, size := newPlaces(maxSize), maxSize
		var inUse []func()
		t.Repeat(map[string]func(*rapid.T){
			"resize": func(t *rapid.T) {
				size = rapid.IntRange(1, maxSize+2).Draw(t, "size")
				p.resize(size)
				size = min(size, maxSize)
			},
			"take": func(t *rapid.T) {
				if len(inUse) >= size {
					t.Skip("it would wait")
				}
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				free, ok := p.take(ctx)
				require.True(t, ok)
				inUse = append(inUse, free)
			},
			"free twice": func(t *rapid.T) {
				if len(inUse) == 0 {
					t.Skip("none is in use")
				}
				inUse[0]()
				inUse[0]()
				inUse = inUse[1:]
			},
			"": func(t *rapid.T) { require.Equal(t, max(0, size-len(inUse)), cap(p.taken)-len(p.taken)) },
		})
	})
}
