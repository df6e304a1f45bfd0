package logtail

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/internal/testwait"
)

const gap = "GAP"

// site is a log with its writer and a follower, whose clock the test moves.
type site struct {
	t        require.TestingT
	path     string
	writer   *os.File
	follower *follower
	now      time.Time
	lines    []Line
}

func newSite(t *testing.T) *site {
	s := openSite(t, t.TempDir())
	t.Cleanup(s.close)
	return s
}

func openSite(t require.TestingT, folder string) *site {
	s := &site{t: t, path: filepath.Join(folder, "log"), now: time.Now()}
	s.reopen()
	s.follower = newFollower(s.path, func(l Line) error {
		s.lines = append(s.lines, l)
		return nil
	})
	return s
}

func (s *site) close() {
	s.follower.close()
	require.NoError(s.t, s.writer.Close())
}

func (s *site) reopen() {
	if s.writer != nil {
		require.NoError(s.t, s.writer.Close())
	}
	writer, err := os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	require.NoError(s.t, err)
	s.writer = writer
}

func (s *site) write(text string) {
	_, err := s.writer.WriteString(text)
	require.NoError(s.t, err)
}

func (s *site) rename(from, to string) { require.NoError(s.t, os.Rename(s.path+from, s.path+to)) }

func (s *site) create(suffix, text string) {
	require.NoError(s.t, os.WriteFile(s.path+suffix, []byte(text), 0o600))
}

func (s *site) text(suffix string) string {
	text, err := os.ReadFile(s.path + suffix)
	require.NoError(s.t, err)
	return string(text)
}

func gzipped(t require.TestingT, text string) string {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return compressed.String()
}

func (s *site) compress(suffix string) {
	info, err := os.Stat(s.path + suffix)
	require.NoError(s.t, err)
	s.create(suffix+".gz", gzipped(s.t, s.text(suffix)))
	s.date(suffix+".gz", info.ModTime())
	require.NoError(s.t, os.Remove(s.path+suffix))
}

func (s *site) date(suffix string, at time.Time) {
	require.NoError(s.t, os.Chtimes(s.path+suffix, at, at))
}

// replaceLog gives the log a file that is newer than all others.
func (s *site) replaceLog() {
	require.NoError(s.t, os.Remove(s.path))
	s.reopen()
}

func (s *site) poll() {
	s.now = s.now.Add(pollInterval)
	require.NoError(s.t, s.follower.poll(s.now))
}

// take polls until a truncation is handled, and returns the new lines.
func (s *site) take() string {
	for range 3 {
		s.poll()
	}
	var texts []string
	for _, l := range s.lines {
		if l.Gap != "" {
			l.Text = gap
		}
		texts = append(texts, l.Text)
	}
	s.lines = nil
	return strings.Join(texts, " ")
}

func requireBirthTimes(t *testing.T) {
	h, err := openHandle(t.TempDir(), "")
	require.NoError(t, err)
	defer h.release()
	if _, ok := h.birth(); !ok {
		t.Skip("the file system of TMPDIR records no birth times")
	}
}

func TestTheRotatedFilesComeFirstAndOldestFirst(t *testing.T) {
	requireBirthTimes(t)
	for name, suffixes := range map[string][]string{
		"logrotate":         {".10.gz", ".9.gz", ".8", ".7", ".6", ".5", ".4", ".3", ".2", ".1"},
		"dateext":           {"-20261231.gz", "-20270101"},
		"postfix logrotate": {".20261231-235959.gz", ".20270101-000001.gz"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for i, suffix := range suffixes {
				text := suffix + "\n"
				if strings.HasSuffix(suffix, ".gz") {
					text = gzipped(t, text)
				}
				s.create(suffix, text)
				s.date(suffix, s.now.Add(-time.Duration(i+1)*time.Hour)) // against the order of the names
			}
			s.create(".bak", "no rotation\n")
			s.create("in.1", "another log\n")
			s.replaceLog()
			s.write("live\n")
			require.Equal(t, strings.Join(suffixes, " ")+" live", s.take())
			require.Empty(t, s.take())
		})
	}
}

func TestFilesOfTwoRotationsAreOrderedByTime(t *testing.T) {
	requireBirthTimes(t)
	s := newSite(t)
	for i, suffix := range []string{".20270101-000000", ".1", "-20270103"} {
		s.create(suffix, fmt.Sprintln(i))
		s.date(suffix, s.now.Add(time.Duration(i-9)*time.Hour))
	}
	s.replaceLog()
	require.Equal(t, "0 1 2", s.take())
}

func TestARenamedFileIsReadAsLongAsItIsWritten(t *testing.T) {
	s := newSite(t)
	s.write("a\n")
	require.Equal(t, "a", s.take())
	s.rename("", ".1")
	s.write("b\n")
	require.Equal(t, "b", s.take())
	s.create("", "")
	s.now = s.now.Add(2 * closeAfter)
	require.Empty(t, s.take())
	s.compress(".1")
	s.write("c\n")
	s.reopen()
	s.write("d\n")
	require.Equal(t, "c d", s.take())
}

func TestAnEmptyRotatedFileIsNoGap(t *testing.T) {
	s := newSite(t)
	s.create(".1", "")
	s.replaceLog()
	s.write("a\n")
	s.take()
	s.compress(".1")
	require.Empty(t, s.take())
	s.rename(".1.gz", ".2.gz")
	require.Empty(t, s.take())
	s.rename("", ".1")
	s.reopen()
	s.write("b\n")
	require.Equal(t, "b", s.take())
}

func TestAQuietFileIsClosedAndOpenedAgainIfItGrows(t *testing.T) {
	s := newSite(t)
	s.write("a\n")
	require.Equal(t, "a", s.take())
	s.rename("", ".1")
	s.date(".1", s.now.Add(-2*closeAfter))
	s.create("", "b\n")
	require.Equal(t, "b", s.take())
	require.Nil(t, s.follower.files[0].handle)
	s.write("c\n")
	s.poll()
	require.Equal(t, []any{"c", 1}, []any{s.lines[0].Text, s.lines[0].File})
}

func TestCopytruncateLeavesAGapAfterTheCopy(t *testing.T) {
	for name, after := range map[string]string{"the log is shorter": "", "it is as long": "c\n", "it is longer": "c\nd\ne\n"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.write("a\n")
			require.Equal(t, "a", s.take())
			s.write("b\n")
			s.create(".1", s.text(""))
			s.write("lost\n")
			require.NoError(t, s.writer.Truncate(0))
			s.write(after)
			require.Equal(t, strings.Fields("b GAP "+after), strings.Fields(s.take()))
		})
	}
}

func TestATruncationWithoutACopyLeavesAGap(t *testing.T) {
	s := newSite(t)
	s.write("a\n")
	require.Equal(t, "a", s.take())
	require.NoError(t, s.writer.Truncate(0))
	s.write("b\nc\n")
	require.Equal(t, "GAP b c", s.take())
}

func TestGapsFromBeforeTheStartAreFound(t *testing.T) {
	requireBirthTimes(t)
	t.Run("copytruncate", func(t *testing.T) {
		s := newSite(t)
		s.create(".2.gz", gzipped(t, "a\n"))
		s.date(".2.gz", time.Now().Add(time.Minute))
		testwait.Until(t, func() bool {
			require.NoError(t, os.RemoveAll(s.path+".1"))
			s.create(".1", "b\n")
			return s.isNewerThanLog(".1")
		}, "the file system's clock ticks")
		s.write("c\n")
		require.Equal(t, "a GAP b GAP c", s.take())
	})
	t.Run("a missing file and a cut line", func(t *testing.T) {
		s := newSite(t)
		s.create(".3", "a\n")
		s.create(".1", "b")
		s.replaceLog()
		s.write("c\n")
		require.Equal(t, "a GAP b GAP c", s.take())
	})
}

func (s *site) isNewerThanLog(suffix string) bool {
	births := make([]time.Time, 2)
	for i, path := range []string{s.path, s.path + suffix} {
		h, err := openHandle(path, "")
		require.NoError(s.t, err)
		births[i], _ = h.birth()
		h.release()
	}
	return births[1].After(births[0])
}

func TestALogThatLeavesTheFolderUnseenLeavesAGap(t *testing.T) {
	for pause, want := range map[time.Duration]string{0: "a b", time.Minute: "a GAP b"} {
		s := newSite(t)
		require.Empty(t, s.take())
		s.write("a\n")
		s.replaceLog()
		s.write("b\n")
		s.now = s.now.Add(pause)
		require.Equal(t, want, s.take())
	}
}

func TestOnlyALineThatWasSeenToComeHasATime(t *testing.T) {
	s := newSite(t)
	s.write("old\nhal")
	s.poll()
	firstPoll := s.now
	s.write("f\n")
	s.poll()
	s.rename("", ".1")
	s.create("", "moved into place\n")
	s.poll()
	require.Equal(t, []Line{{Text: "old", File: 1}, {Text: "half", File: 1, AppendedAfter: firstPoll}, {Text: "moved into place", File: 2}}, s.lines)
}

func TestAFileThatIsBeingCompressedIsReadOnce(t *testing.T) {
	s := newSite(t)
	s.create(".1", "a\n")
	s.create(".1.gz", gzipped(t, "a\n")[:12])
	require.NoError(t, os.Remove(s.path))
	require.Equal(t, "a", s.take())
	s.compress(".1")
	require.Empty(t, s.take())
}

func TestAnUnreadableFileEndsTheReadingWithItsRemedy(t *testing.T) {
	long := strings.Repeat("a line\n", 10_000)
	for suffix, text := range map[string]string{".1.xz": "\xfd7zXZ", ".1.gz": "no gzip", ".2.gz": gzipped(t, long)[:130]} {
		s := newSite(t)
		s.poll()
		s.create(suffix, text)
		require.Error(t, newFollower(s.path, s.follower.consume).poll(s.now), "at the start, the error comes at once")
		var err error
		for i := 0; i < maxFailedScans && err == nil; i++ {
			err = s.follower.poll(s.now)
		}
		require.ErrorContains(t, err, s.path+suffix)
		require.ErrorContains(t, err, "another folder")
	}
	folder := t.TempDir()
	require.ErrorContains(t, Follow(t.Context(), folder, nil), "not a regular file")
	require.ErrorContains(t, Follow(t.Context(), folder+"/missing", nil), "check the path")
	require.ErrorContains(t, withRemedy(&fs.PathError{Op: "open", Path: "log", Err: fs.ErrPermission}), "let user")
}

func TestFollowEndsWithItsContext(t *testing.T) {
	s := newSite(t)
	s.write("a\n")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	require.ErrorIs(t, Follow(ctx, s.path, func(Line) error {
		stop()
		return nil
	}), context.Canceled)
}

func TestReadCutsLongLinesAndEndsTheLastLine(t *testing.T) {
	var texts []string
	require.NoError(t, Read(strings.NewReader(strings.Repeat("x", 3*maxLine)+"\r\n\n a\r\nb"), func(l Line) error {
		texts = append(texts, l.Text)
		return nil
	}))
	require.Equal(t, []string{strings.Repeat("x", maxLine), "a", "b"}, texts)
}

// The follower polls between any two steps of the rotations, or misses whole rotations.
func TestRotationsLoseNoLineWithoutAGap(t *testing.T) {
	requireBirthTimes(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := openSite(rt, t.TempDir())
		defer s.close()
		truncates := rapid.Bool().Draw(rt, "copytruncate")
		s.poll()
		written := 0
		step := func() {
			for range rapid.IntRange(0, 2).Draw(rt, "lines") {
				written++
				s.write(fmt.Sprintf("%d\n", written))
			}
			if rapid.IntRange(0, 2).Draw(rt, "poll") == 0 {
				s.poll()
			}
		}
		for rotation := range rapid.IntRange(1, 4).Draw(rt, "rotations") {
			step()
			suffix := fmt.Sprintf(".2027010%d", rotation+1)
			if truncates {
				s.create(suffix, s.text(""))
				step()
				require.NoError(rt, s.writer.Truncate(0))
			} else {
				s.rename("", suffix)
				step()
				if rapid.Bool().Draw(rt, "create") {
					s.create("", "")
					step()
				}
				s.reopen()
			}
			step()
			if rapid.Bool().Draw(rt, "compress") {
				s.compress(suffix)
			}
		}
		written++
		s.write(fmt.Sprintf("%d\n", written))
		got := strings.Fields(s.take())
		require.Contains(rt, got, fmt.Sprint(written))
		if !truncates {
			require.NotContains(rt, got, gap)
			require.Len(rt, got, written)
		}
		for i := 1; i < len(got); i++ {
			if slices.Contains(got[i-1:i+1], gap) {
				continue
			}
			var before, after int
			_, err := fmt.Sscan(got[i-1]+" "+got[i], &before, &after)
			require.NoError(rt, err)
			require.Equal(rt, before+1, after, "%v", got)
		}
	})
}
