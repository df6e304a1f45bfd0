package targets

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPanicIsQuotedWithItsStackAndAllAreCounted(t *testing.T) {
	t.Parallel()
	const (
		ordinary  = `{"msg":"ready"}` + "\n"
		recovered = `{"error":"panic: no seat\ngoroutine 3 [running]:"}`
		stack     = "\n\ngoroutine 7 [running]:\npanic({0x1})\n\truntime/panic.go:860 +0x13a\nmain.send()\n\tmailproof/system/mail/send.go:42 +0x8a6"
		died      = "panic: nil pointer dereference\n[signal SIGSEGV]" + stack
		fatal     = "fatal error: concurrent map writes" + stack
		another   = "\n\ngoroutine 1 [select]:\nmain.main()\n\tmailproof/system/cmd/main.go:9 +0x1\n"
	)
	first, count := panicsIn(ordinary + died + "\n" + ordinary + fatal + another + strings.Repeat(recovered+"\n", 70))
	require.Equal(t, []string{died, fatal, recovered, recovered, recovered}, first)
	require.Equal(t, 72, count)

	_, count = panicsIn(ordinary)
	require.Zero(t, count)
}
