package request

import (
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// pause is a part of a body that takes time, and has no bytes.
type pause time.Duration

func (p pause) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

func TestOnlyLargeUploadsForceACollection(t *testing.T) {
	s := &Service{large: make(places, 1), uploads: uploads{places: make(places, 1)}}
	for size, want := range map[int]uint32{100: 0, 4 << 20: 1} {
		body := `{"key":"k","to":"a@x.test","template":"t"}` + strings.Repeat(" ", size)
		_, done, err := s.read(httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)))
		require.NoError(t, err)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		done()
		runtime.ReadMemStats(&after)
		require.Equal(t, want, after.NumForcedGC-before.NumForcedGC, size)
		require.Empty(t, s.large)
	}
}

func TestOnlyAFasterOrUrgentUploadDisplacesASlowOne(t *testing.T) {
	for name, c := range map[string]struct {
		begins    string
		takes     time.Duration
		displaces bool
	}{
		"fast":            {"{", time.Millisecond, true},
		"slow":            {"{", 10 * time.Second, false},
		"slow and urgent": {`{"urgent": true`, 10 * time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			all := &uploads{places: make(places, 1)}
			large := strings.Repeat(" ", smallBody)
			first := make(chan error)
			go func() {
				_, done, err := all.read(t.Context(), io.MultiReader(strings.NewReader(large), pause(time.Minute), strings.NewReader("}")), -1)
				done()
				first <- err
			}()
			body, done, err := all.read(t.Context(), io.MultiReader(pause(c.takes), strings.NewReader(c.begins+large)), -1)
			won, lost := <-first, err
			if c.displaces {
				won, lost = lost, won
				require.Equal(t, len(c.begins+large), len(body), name)
			}
			require.NoError(t, won, name)
			require.ErrorIs(t, lost, errBusy, name)
			done()
			require.Empty(t, all.places, name)
		})
	}
}
