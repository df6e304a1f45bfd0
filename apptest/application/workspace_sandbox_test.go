//go:build linux

package application

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// connect is a command that prints no path when it fails.
const connect = `python3 -c "import socket, sys; socket.socket(socket.AF_UNIX).connect(sys.argv[1].replace('@', '\0'))" `

// stage is the script with which root makes a machine in $STAGED_FOLDER for the user $1. Overlays cannot be stacked three
// deep, so the kernel allows none of small and large.
const stage = `cd "$STAGED_FOLDER"; chmod 755 . ..
mkdir -p plain home/.cache 'with space' holder/beside holder/mounted roots/lib/shop roots/spool stack
mount -t tmpfs tmpfs 'with space'; mount -t tmpfs tmpfs holder/mounted; mkdir holder/mounted/deeper; mount -t tmpfs tmpfs holder/mounted/deeper
mount -t tmpfs tmpfs stack; mount -t tmpfs tmpfs /dev/shm; mount -t tmpfs tmpfs /var/tmp
for name in small large; do
	mkdir $name; cd stack; mkdir -p $name/0/sub $name/0/empty; cd $name; mkdir 1 2 upper1 upper2 work1 work2
	mount -t overlay -o lowerdir=0,upperdir=upper1,workdir=work1 overlay 1
	mount -t overlay -o lowerdir=1,upperdir=upper2,workdir=work2 overlay ../../$name
	cd ../..
done
mkdir large/many; (cd large/many; touch $(seq 600))
for dir in $FOLDERS small/sub large/sub; do dir=$(echo $dir | tr + ' '); echo real > "$dir/file"; echo real > "$dir/gone"; mkfifo -m 666 "$dir/pipe"; chown -R $1:$1 "$dir"; done
chown 0:0 /dev/shm /var/tmp roots/spool roots/spool/file; chmod 1777 roots/spool; chmod 666 roots/spool/file; chown $1:$1 small large
echo real > source; chown $1:$1 source; touch roots/bound; mount --bind source roots/bound`

// stagedFolders can each have a layer. A plus stands for a space.
const stagedFolders = "plain home/.cache with+space holder holder/beside holder/mounted holder/mounted/deeper roots/lib/shop roots/spool /dev/shm /var/tmp"

// onStagedMachine lets root make a machine with mounts and servers, and runs the test there as root and as a user. It
// returns the machine's folder in those two runs, and "" in the others. Afterwards, no file may have changed.
func onStagedMachine(t *testing.T) string {
	t.Helper()
	if dir := os.Getenv(stagedFolder); dir != "" {
		if !isolate(t) {
			return ""
		}
		return dir
	}
	if os.Getuid() != 0 {
		t.Skip("only root can make the mounts of a machine")
	}
	if !isolate(t) {
		return ""
	}
	for _, id := range []uint32{0, 4321} {
		dir := t.TempDir()
		require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
		t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		env := []string{stagedFolder + "=" + dir, "HOME=" + dir + "/home", "FOLDERS=" + stagedFolders}
		script := exec.CommandContext(t.Context(), "sh", "-ec", stage, "sh", fmt.Sprint(id))
		script.Env = append(os.Environ(), env...)
		out, err := script.CombinedOutput()
		require.NoError(t, err, string(out))
		for _, folder := range foldersOf(dir, "small/sub", "large/sub") {
			listenAt(t, folder+"/socket")
			pipe, err := os.OpenFile(folder+"/pipe", os.O_RDWR, 0)
			require.NoError(t, err)
			t.Cleanup(func() { _ = pipe.Close() })
		}
		listenAt(t, fmt.Sprint("@abstract", id))
		listenAt(t, dir+"/plain/.s.PGSQL.5432")
		before := contentOf(t, dir, "/dev/shm", "/var/tmp")
		runAs(t, id, "^"+t.Name()+"$", env...)
		require.Equal(t, before, contentOf(t, dir, "/dev/shm", "/var/tmp"))
	}
	return ""
}

func foldersOf(machine string, more ...string) (folders []string) {
	for _, name := range append(strings.Fields(stagedFolders), more...) {
		if name = strings.ReplaceAll(name, "+", " "); !filepath.IsAbs(name) {
			name = filepath.Join(machine, name)
		}
		folders = append(folders, name)
	}
	return folders
}

func listenAt(t *testing.T, path string) {
	t.Helper()
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	if filepath.IsAbs(path) {
		require.NoError(t, os.Chmod(path, 0o666))
	}
}

func contentOf(t *testing.T, dirs ...string) texts {
	t.Helper()
	content := texts{}
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if entry.Name() == "stack" {
				return fs.SkipDir
			}
			var text []byte
			if err == nil && entry.Type().IsRegular() {
				text, err = os.ReadFile(path)
			}
			content[path] = string(text)
			return err
		}))
	}
	return content
}

// inEach repeats a script in each of the staged folders.
func inEach(script string) string {
	return `set -e; for dir in $FOLDERS; do cd $STAGED_FOLDER; cd "$(echo $dir | tr + ' ')"; ` + script + "; done; "
}

func TestWritesToTheMachineEndWithTheRun(t *testing.T) {
	machine := onStagedMachine(t)
	if machine == "" {
		return
	}
	f := loadIn(t, "", nil)
	require.NoError(t, os.Symlink(machine+"/plain", filepath.Join(f.Dir, "link")))
	f.Prepare = "echo $$ > pid; echo link > link/new; echo prepare >> $STAGED_FOLDER/roots/bound; " +
		inEach("echo prepare >> file; rm gone; mkdir made; echo prepare > made/file") + "true"
	use := "cat pid link/new; echo run >> $STAGED_FOLDER/roots/bound; cat $STAGED_FOLDER/roots/bound; " +
		inEach("test ! -e gone; echo run >> file; cat file made/file; rm -r made")
	m := savingMachine(t, f)
	first := runOnce(t, m, f, use)
	require.Regexp(t, `^\d+\nlink\nreal\nprepare\nrun`+strings.Repeat(`\nreal\nprepare\nrun\nprepare`, len(foldersOf(machine)))+"$", first)
	require.Equal(t, first, runOnce(t, m, f, use), "from the snapshot: %s", m.Snapshots.WhyNot)
}

func TestNoSocketOrPipeOfTheMachineAnswers(t *testing.T) {
	machine := onStagedMachine(t)
	if machine == "" {
		return
	}
	f := loadIn(t, "", nil)
	t.Chdir(f.Dir)
	listenAt(t, "dev.sock")
	s, end, err := startIn(t, f)
	require.NoError(t, err)
	defer end()
	sockets := []string{"dev.sock", fmt.Sprint("@abstract", os.Getuid())}
	for _, folder := range foldersOf(machine, "small/sub", "large/sub") {
		listenAt(t, folder+"/late")
		sockets = append(sockets, folder+"/socket", folder+"/late")
		require.Error(t, s.Shell.Run(t.Context(), "order", fmt.Sprintf("echo x | dd oflag=nonblock conv=nocreat of='%s/pipe'", folder)), folder)
	}
	const tryAll = `python3 -c "
import socket, sys
print([a for a in sys.argv[1:] if not socket.socket(socket.AF_UNIX).connect_ex(a.replace('@', '\0'))])" `
	reached, err := s.Shell.Output(t.Context(), tryAll+"'"+strings.Join(sockets, "' '")+"'")
	require.NoError(t, err)
	require.Equal(t, "[]", reached)

	const serve = `python3 -c "
import os, socket
os.remove('socket'); s = socket.socket(socket.AF_UNIX); s.bind('socket'); s.listen(); socket.socket(socket.AF_UNIX).connect('socket')"`
	require.NoError(t, s.Shell.Run(t.Context(), "order", "cd $STAGED_FOLDER/plain; "+serve), "its own server may have the same path")
}

func TestTheErrorNamesTheSocketOrFolderAndTheRemedy(t *testing.T) {
	machine := onStagedMachine(t)
	if machine == "" {
		return
	}
	for prepare, want := range map[string]string{
		connect + "$STAGED_FOLDER/plain/.s.PGSQL.5432": "connect to " + machine + "/plain/.s.PGSQL.5432, but a test reaches no socket of this machine. Use $POSTGRES_URL",
		connect + "$STAGED_FOLDER/small/sub/socket":    "connect to " + machine + "/small/sub/socket, but",
		"echo x > $STAGED_FOLDER/small/sub/file":       "could not write to " + machine + "/small, ",
		"touch $STAGED_FOLDER/large/many/new":          "could not write to " + machine + "/large, ",
		"cd $STAGED_FOLDER/large; touch new":           machine + "/large",
	} {
		f := loadIn(t, "", nil)
		f.Prepare = prepare
		_, _, err := startIn(t, f)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "list the path under share")
	}
	s, end, err := startIn(t, loadIn(t, "", nil))
	require.NoError(t, err)
	require.NoError(t, s.Shell.Run(t.Context(), "worker", "cd $STAGED_FOLDER; grep real small/sub/file large/sub/file && test -f large/many/600"))
	require.Empty(t, s.Diagnosis.Seen())
	require.NoError(t, s.Shell.Run(t.Context(), "worker", connect+"/var/tmp/socket 2>/dev/null || true"))
	end()
	require.Contains(t, strings.Join(s.Diagnosis.Seen(), "\n"), "connect to /var/tmp/socket, but", "although it hides the error")
}

func TestFoldersAndSocketsUnderShareAreReal(t *testing.T) {
	if !isolate(t) {
		return
	}
	machine := folderWith(t, t.TempDir(), texts{"uploads/file": "", "db": "", "other": ""})
	t.Setenv("HOME", machine)
	listenAt(t, machine+"/socket")
	require.NoError(t, os.Symlink("socket", machine+"/link"))
	f := loadIn(t, "share: [~/uploads, $HOME/db, ~/link, kept]", texts{"kept/file": ""})
	runOnce(t, savingMachine(t, f), f, "set -e; for f in ~/uploads/file ~/db ~/other kept/file; do printf x > $f; done; "+connect+"~/link")
	want := texts{machine + "/uploads/file": "x", machine + "/db": "x", machine + "/other": "", f.Dir + "/kept/file": "x"}
	require.Subset(t, contentOf(t, machine, f.Dir), want)

	_, _, err := startIn(t, loadIn(t, "share: ~/missing", nil))
	require.ErrorContains(t, err, "lists "+machine+"/missing, which cannot be found")
	require.NotErrorIs(t, err, ErrHarness)
}

func TestDatabaseServersSeeTheFilesOfTheRun(t *testing.T) {
	if os.Getuid() == 0 && !Isolated() {
		const nobody = 65534 // Postgres needs a user with a name
		runAs(t, nobody, "^"+t.Name()+"$")
	}
	if !isolate(t) {
		return
	}
	outside := t.TempDir()
	require.NoError(t, errors.Join(os.Chmod(filepath.Dir(outside), 0o755), os.Chmod(outside, 0o777)))
	t.Setenv("OUT", outside)
	f := loadIn(t, "services: [postgres]", nil)
	got := runOnce(t, savingMachine(t, f), f, `echo 7 > $OUT/seed
		psql -q -c "create table t (n int); copy t from '$OUT/seed'; copy t to '$OUT/export'" && cat $OUT/export`)
	require.Equal(t, "7", got)
	require.NoFileExists(t, outside+"/export")
}

func TestShareRefusesWhatIsNoPathOfTheMachine(t *testing.T) {
	for path, want := range map[string]string{"/": "whole machine", "$RUN_DIR/db": "belongs to the run", "$NOT_SET_ANYWHERE": "is not set", "''": "empty path"} {
		_, err := Load(folderWith(t, t.TempDir(), texts{"mailproof.yaml": "order: x\nshare:\n- " + path}))
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "line 2")
	}
}

func TestShareTakesAVariableWhoseNameBeginsLikeOneOfTheRun(t *testing.T) {
	t.Setenv("RUN_DIRECTORY", "/srv/shop")
	f, err := Load(folderWith(t, t.TempDir(), texts{"mailproof.yaml": "order: x\nshare:\n- $RUN_DIRECTORY/db\n- /srv/$$RUN_DIR"}))
	require.NoError(t, err)
	require.Equal(t, []string{"/srv/shop/db", "/srv/$RUN_DIR"}, f.Share)
}

func TestFoldersOfTheKernelAreTheRunsOwn(t *testing.T) {
	inherited, err := unix.Open(os.DevNull, unix.O_WRONLY, 0) // as after "mailproof test 3>file"
	require.NoError(t, err)
	defer func() { _ = unix.Close(inherited) }()
	if !isolate(t) {
		return
	}
	s, end, err := startIn(t, loadIn(t, "", nil))
	require.NoError(t, err)
	defer end()
	queues, err := os.ReadFile("/proc/sysvipc/msg")
	require.NoError(t, err)
	for command, want := range map[string]string{
		"echo $(ls /proc/self/fd)":                         "0 1 2 3",
		"echo $(ls /../dev)":                               "fd full null ptmx pts random shm stderr stdin stdout tty urandom zero",
		"test -w /proc/sys/kernel/core_pattern || echo no": "no",
		"python3 -c 'import os; print(len(os.openpty()))'": "2",
		"unshare --user echo as Chromium does":             "as Chromium does",
		"ipcmk -Q > /dev/null; wc -l < /proc/sysvipc/msg":  "2",
	} {
		got, err := s.Shell.Output(t.Context(), command)
		require.NoError(t, err)
		require.Equal(t, want, got, command)
	}
	_, err = s.Shell.Output(t.Context(), "exit 3")
	require.Regexp(t, "^sh -c exit 3: ", err, "the error shows nothing of the sandbox")
	after, err := os.ReadFile("/proc/sysvipc/msg")
	require.NoError(t, err)
	require.Equal(t, queues, after)
}
