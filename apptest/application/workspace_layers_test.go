//go:build linux

package application

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testns"
)

const (
	otherGroup = 33 // www-data
	// stagedFolder names the application that root has made for a user.
	stagedFolder = "STAGED_FOLDER"
	renameFolder = `python3 -c "import os; os.rename('old', 'new')" && cat new/sub/file`
)

// runAs runs tests of this package as a user who is also in otherGroup.
func runAs(t *testing.T, id uint32, tests string, env ...string) {
	t.Helper()
	testns.RequireFor(t, id)
	self, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	send, err := os.ReadFile("testdata/send.py")
	require.NoError(t, err)
	dir := folderWith(t, t.TempDir(), texts{"testdata/send.py": string(send)})
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "test"), self, 0o755))
	test := exec.CommandContext(t.Context(), "./test", "-test.run="+tests)
	test.Dir, test.Env = dir, append(env, "PATH=/usr/local/bin:/usr/bin:/bin")
	test.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id, Groups: []uint32{otherGroup}}}
	testns.RunTests(t, test)
}

func TestFolderWorksForAUserWhoIsNotRoot(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("the other tests run as such a user")
	}
	runAs(t, 4321, "^TestFolders")
}

func TestFilesOfAnotherGroupOrOwnerCanBeChanged(t *testing.T) {
	if dir := os.Getenv(stagedFolder); dir != "" {
		changeStagedFolder(t, dir)
		return
	}
	if os.Getuid() != 0 {
		t.Skip("only root can give files to others")
	}
	for _, id := range []uint32{4321, 65534} { // in a user namespace, an unmapped id looks like the second
		dir := folderWith(t, t.TempDir(), texts{"storage/app.log": "real\n", "storage/cache/a": "", "shared/db": "", "roots/mine/file": "", "roots/fixed": "", "left": ""})
		stage := exec.CommandContext(t.Context(), "sh", "-ec", fmt.Sprintf(`ln -s app.log storage/link; chown %[1]d:%[1]d . roots/mine roots/mine/file
			chown -hR %[1]d:%[2]d storage; chgrp -R %[2]d shared; chmod -R a+rX . ; chmod -R g+w shared`, id, otherGroup))
		stage.Dir = dir
		require.NoError(t, stage.Run())
		runAs(t, id, "^"+t.Name()+"$", stagedFolder+"="+dir)
	}
}

func changeStagedFolder(t *testing.T, dir string) {
	if !isolate(t) {
		return
	}
	for _, copied := range []bool{false, true} {
		f := File{Dir: dir, CopyFolder: copied}
		m := savingMachine(t, f)
		for range 2 {
			s, err := m.Start(t.Context(), f, "run", t.TempDir(), 1, 1)
			require.NoError(t, err)
			got, err := s.Shell.Output(t.Context(), `set -e; echo test >> storage/app.log; touch storage/new shared/new; echo x > shared/db; echo x > roots/mine/file
				mv storage/link storage/moved; rm -r storage/cache; rm -f left; cat storage/moved`)
			require.NoError(t, err)
			require.Equal(t, "real\ntest", got)
			if !copied {
				require.Error(t, s.Shell.Run(t.Context(), "order", "echo x > roots/fixed"), "nor could the user outside")
			}
			require.NoError(t, s.Close(t.Context()))
			kept, err := os.ReadFile(filepath.Join(s.Workspace.dir, "written/storage/app.log"))
			require.NoError(t, err)
			require.Equal(t, "test\n", string(kept))
		}
	}
	require.NoFileExists(t, filepath.Join(dir, "storage/new"))
}

// ramfs has no extended attributes, as tmpfs has none for users before Linux 6.6.
func TestFoldersCanBeRemovedOnAnOlderKernel(t *testing.T) {
	if !isolate(t) {
		return
	}
	const remove = "rm -r cache && mkdir cache made && mv made cache && ls cache"
	f := loadIn(t, "", texts{"cache/sub/file": "x"})
	m := savingMachine(t, f)
	if _, ok := overlayOptions(m.Snapshots.Dir); !ok {
		t.Skip("$TMPDIR cannot keep an overlay's changes")
	}
	m.memory = "ramfs"
	s, err := m.Start(t.Context(), f, "run", t.TempDir(), 1, 1)
	require.NoError(t, err)
	got, err := s.Shell.Output(t.Context(), remove)
	require.NoError(t, err)
	require.Equal(t, "made", got)
	require.NoError(t, s.Close(t.Context()))
	require.NoDirExists(t, s.Workspace.disk)
	require.FileExists(t, filepath.Join(f.Dir, "cache/sub/file"))
}

func TestFoldersAreRenamedOrTheErrorNamesTheSetting(t *testing.T) {
	if !isolate(t) {
		return
	}
	f := loadIn(t, "", texts{"old/sub/file": "content"})
	s, end, err := startIn(t, f)
	require.NoError(t, err)
	err = s.Shell.Run(t.Context(), "order", renameFolder)
	seen := strings.Join(s.Diagnosis.Seen(), "\n")
	end()
	if !s.Workspace.userOverlay {
		require.NoError(t, err)
		require.Zero(t, os.Getuid())
		return
	}
	require.Error(t, err)
	require.Contains(t, seen, "copy-folder: yes")
	f.Prepare = renameFolder
	_, _, err = startIn(t, f)
	require.ErrorContains(t, err, "copy-folder: yes")
}

func TestFoldersOfARealCopy(t *testing.T) {
	if !isolate(t) {
		return
	}
	const report = "runs/20260101-120000-1"
	f := loadIn(t, "copy-folder: yes", texts{"old/sub/file": "content", "log/quiet.log": "x", "log/app.log": "before\n", "\xff": "", report + "/index.html": ""})
	require.NoError(t, os.Symlink("new/sub/file", filepath.Join(f.Dir, "link")))
	require.NoError(t, os.Chmod(filepath.Join(f.Dir, "old/sub/file"), 0o751))
	f.Prepare = renameFolder
	m := savingMachine(t, f)
	for i := range 2 {
		s, err := m.Start(t.Context(), f, "run", filepath.Join(f.Dir, report, fmt.Sprint(i)), 1, 1)
		require.NoError(t, err)
		require.Equal(t, i == 1, s.origin.restored, m.Snapshots.WhyNot)
		got, err := s.Shell.Output(t.Context(), `set -e; test ! -e old -a -e "$(printf '\377')"; ls runs; stat -Lc %a link; cat link; mv new gone; echo test >> log/app.log`)
		require.NoError(t, err)
		require.Equal(t, "751\ncontent", got)
		require.NoError(t, s.Close(t.Context()))
		require.Equal(t, []string{filepath.Join(s.Workspace.dir, "written/log/app.log")}, logsIn(filepath.Join(s.Workspace.dir, "written")))
	}
	require.DirExists(t, filepath.Join(f.Dir, "old"))
}
