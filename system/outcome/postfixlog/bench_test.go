package postfixlog

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// BenchmarkReader reads the log of a campaign at 1,000 emails a second. One reply in 100 is lost, and two emails in
// 1,000 are aborted, which become UNKNOWN ten seconds later. The baseline only splits the same file into lines.
func BenchmarkReader(b *testing.B) {
	for _, emails := range []int{50_000, 500_000} {
		b.Run(fmt.Sprint(emails), func(b *testing.B) {
			require.Equal(b, 1, b.N, "the emails can be decided only once: pass -benchtime 1x")
			s := newShop(b)
			s.fill(emails, `CASE WHEN i % 100 = 50 OR i % 500 = 7 THEN 'UNKNOWN' ELSE 'SENT' END`)
			s.exec(`UPDATE notifications SET changed_at = least(changed_at + interval '10 s', $1) WHERE dedupe_key::int % 500 = 7`, s.row(fmt.Sprint(emails-1)).ChangedAt)
			log := s.writeCampaignLog(emails)

			began := time.Now()
			lines := 0
			for scanner := bufio.NewScanner(io.NewSectionReader(log, 0, 1<<40)); scanner.Scan(); {
				lines++
			}
			baseline := time.Since(began)

			var out strings.Builder
			s.Out = &out
			debug.FreeOSMemory()
			b.ResetTimer()
			require.NoError(b, Run(b.Context(), s.Config, io.NewSectionReader(log, 0, 1<<40)))
			b.StopTimer()
			require.Contains(b, out.String(), fmt.Sprintf("%d lines of Postfix read: %d accepted, %d never accepted, 0 still", lines, emails/100, emails/500))
			b.ReportMetric(float64(b.Elapsed())/float64(baseline), "x-baseline")
			b.ReportMetric(peakMegabytes(b), "peak-MB")
		})
	}
}

func (s *shop) writeCampaignLog(emails int) *os.File {
	file, err := os.Create(filepath.Join(s.t.TempDir(), "log"))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { require.NoError(s.t, file.Close()) })
	for i := 1; i <= emails; i++ {
		id := fmt.Sprintf("%011X", i)
		row := delivery.Row{DedupeKey: fmt.Sprint(i), Recipient: fmt.Sprint(i, "@example.test"), CreatedAt: time.Now()}
		lines := append(acceptedSession(id, s.signer.Reference(row)), "smtp[4]: "+id+": to=<"+row.Recipient+">, status=sent", "qmgr[3]: "+id+": removed")
		if i%500 == 7 {
			lines = abortedSession(id)
		}
		_, err := file.WriteString(textOf(lines))
		require.NoError(s.t, err)
	}
	return file
}

func peakMegabytes(b *testing.B) float64 {
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(b, err)
	kilobytes, err := strconv.ParseFloat(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(string(status))[1], 64)
	require.NoError(b, err)
	return kilobytes / 1024
}
