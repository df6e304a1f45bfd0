//go:build linux

package snapshot

import (
	"archive/zip"
	"cmp"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// MaxAge limits how old the data is with which a test begins.
	MaxAge = 24 * time.Hour
	// MaxBytes limits all snapshots of a cache together.
	MaxBytes = 2 << 30
	// format changes with the layout of the archives, and with the options that shape a server's data.
	format       = "2"
	manifestName = "manifest"
)

// Cache keeps one snapshot for each mailproof.yaml between tests. A snapshot is a zip file: it has
// checksums, and is replaced at once, so tests need no lock.
type Cache struct {
	Dir  string // "" for none
	File string // the absolute path of mailproof.yaml
	// Own are other files that the test writes, such as its output.
	Own []string
	// Discard removes the snapshot instead of using it.
	Discard bool

	maxBytes int64 // 0 means MaxBytes
}

// Manifest describes a snapshot in the cache.
type Manifest struct {
	Made, Expires time.Time
	// Inputs has a digest of all that the snapshot depends on, by a name that is shown. Used are the paths that prepare used.
	Inputs map[string]string
	Used   States
	// Addresses are [Store.Prepared]. The others are the fields of [Store] and [Cache] with these names.
	Own       []string
	Password  string
	Addresses Addresses
	Outside   States
}

// Stale says why a test with these inputs cannot use the snapshot, "" if it can.
func (m Manifest) Stale(inputs map[string]string, now time.Time) string {
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		if inputs[name] != m.Inputs[name] {
			return name + " has changed"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Inputs)) {
		if inputs[name] == "" {
			return name + " is gone"
		}
	}
	if path := m.Used.Changed(); path != "" {
		return path + " has changed"
	}
	if now.Before(m.Made) || now.After(m.Expires) {
		return "its snapshot has expired"
	}
	return ""
}

func (c Cache) path() string { return filepath.Join(c.Dir, Digest(format, c.File)+".zip") }

// ownFolder returns an error unless only this user can enter a folder.
func ownFolder(path string, info fs.FileInfo) error {
	if !info.IsDir() || int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s must be a folder of yours with the mode 700", path)
	}
	return nil
}

// check keeps others from reading the application's data, and from planting a snapshot.
func (c Cache) check() error {
	info, err := os.Stat(c.Dir)
	if err != nil {
		return err
	}
	return ownFolder(c.Dir, info)
}

// Remove removes the file's snapshot, if there is one.
func (c Cache) Remove() error {
	if c.Dir == "" || c.check() != nil {
		return nil
	}
	if err := os.Remove(c.path()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Kept is a snapshot that is open. Other tests may replace or remove it meanwhile.
type Kept struct {
	Manifest
	file *zip.ReadCloser
}

// Open returns nil if the cache has no snapshot for the file, and an error if that is damaged.
func (c Cache) Open() (*Kept, error) {
	if c.Dir == "" || c.check() != nil {
		return nil, nil
	}
	if c.Discard {
		return nil, c.Remove()
	}
	file, err := zip.OpenReader(c.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	k := &Kept{file: file}
	manifest, err := file.Open(manifestName)
	if err == nil {
		err = gob.NewDecoder(manifest).Decode(&k.Manifest)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, manifest) // the checksum is compared at the end
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return k, nil
}

func (k *Kept) Close() error { return k.file.Close() }

// Adopt copies the archives of a kept snapshot, and makes it the one that runs begin from.
func (s *Store) Adopt(k *Kept, archives []string) error {
	for _, name := range archives {
		if err := extract(k.file, name, s.path(name)); err != nil {
			return err
		}
	}
	s.Prepared, s.Password, s.Outside, s.Reused = &k.Addresses, k.Password, k.Outside, true
	return nil
}

func extract(from fs.FS, name, to string) error {
	in, err := from.Open(name)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		_, err = io.Copy(out, in)
		err = errors.Join(err, out.Close())
	}
	return errors.Join(err, in.Close())
}

// Keep puts the archives into the cache, in the place of the file's earlier snapshot.
func (s Store) Keep(m Manifest, archives []string) error {
	c := s.Cache
	m.Password, m.Addresses, m.Outside = s.Password, *s.Prepared, s.Outside
	if err := errors.Join(os.MkdirAll(filepath.Dir(c.Dir), 0o755), os.MkdirAll(c.Dir, 0o700)); err != nil {
		return err
	}
	if err := c.check(); err != nil {
		return err
	}
	size := int64(0)
	for _, name := range archives {
		info, err := os.Stat(s.path(name))
		if err != nil {
			return err
		}
		size += info.Size()
	}
	limit := cmp.Or(c.maxBytes, MaxBytes)
	if size > limit {
		return fmt.Errorf("it has %d MiB, and the limit is %d MiB", size>>20, limit>>20)
	}
	_ = c.Remove() // the rename replaces it too
	c.trim(limit - size)
	next, err := os.CreateTemp(c.Dir, filepath.Base(c.path())+".")
	if err != nil {
		return err
	}
	if err = errors.Join(s.pack(next, m, archives), next.Close()); err == nil {
		err = os.Rename(next.Name(), c.path())
	}
	if err != nil {
		_ = os.Remove(next.Name()) // another test may have trimmed it
	}
	return err
}

func (s Store) pack(to io.Writer, m Manifest, archives []string) error {
	w := zip.NewWriter(to)
	for _, name := range archives {
		out, err := w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
		if err != nil {
			return err
		}
		in, err := os.Open(s.path(name))
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		if err = errors.Join(err, in.Close()); err != nil {
			return err
		}
	}
	out, err := w.Create(manifestName)
	if err != nil {
		return err
	}
	return errors.Join(gob.NewEncoder(out).Encode(m), w.Close())
}

// snapshotName also matches what an interrupted test has left.
var snapshotName = regexp.MustCompile(`^[0-9a-f]{32}\.zip(\.\d+)?$`)

// trim removes the expired snapshots, and the oldest beyond so many bytes.
func (c Cache) trim(room int64) {
	entries, _ := os.ReadDir(c.Dir)
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && snapshotName.MatchString(e.Name()) {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files {
		age := time.Since(f.ModTime())
		abandoned := !strings.HasSuffix(f.Name(), ".zip") && age > 10*time.Minute
		if abandoned || age > MaxAge || f.Size() > room {
			_ = os.Remove(filepath.Join(c.Dir, f.Name())) // another test may have done it
		} else {
			room -= f.Size()
		}
	}
}

// ClaimScratch sets Scratch to a folder that is the same in each test of this user, because prepare
// may store the path of $RUN_DIR. It stays empty: runs only mount there. Removing it would detach
// their mounts, so only the last test that releases it does that.
func (s *Store) ClaimScratch() (release func(), err error) {
	path, err := filepath.Abs(filepath.Join(os.TempDir(), fmt.Sprintf("mailproof-run-%d", os.Getuid())))
	for err == nil {
		var folder *os.File
		if folder, err = lockFolder(path); folder != nil {
			s.Scratch = path
			return func() {
				if syscall.Flock(int(folder.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
					_ = os.Remove(path)
				}
				_ = folder.Close()
			}, nil
		}
	}
	return nil, err
}

// lockFolder makes a folder and takes a shared lock. It returns nil if another test has just removed it.
func lockFolder(path string) (*os.File, error) {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	folder, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := folder.Stat()
	if err == nil {
		err = ownFolder(path, info)
	}
	if err == nil {
		err = syscall.Flock(int(folder.Fd()), syscall.LOCK_SH)
	}
	if now, _ := os.Lstat(path); err != nil || !os.SameFile(info, now) {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}
