package trust

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// bundled are the lists of certificates that libraries bring along, below the folder into which they
// are installed. A program that names such a file reads no variable.
var bundled = []struct{ folders, files []string }{
	{
		folders: []string{".", "lib/python*/*-packages", "lib64/python*/*-packages"},
		files:   []string{"certifi/cacert.pem", "botocore/cacert.pem", "httplib2/cacerts.txt", "twilio/conf/cacert.pem"},
	},
	{
		folders: []string{"gems", "lib/gems/*/gems", "lib/ruby/gems/*/gems", "share/gems/gems", "ruby/*/gems", "bundle/ruby/*/gems"},
		files: []string{
			"aws-sdk-core-*/ca-bundle.crt", "excon-*/data/cacert.pem", "httpclient-*/lib/httpclient/cacert.pem",
			"twilio-ruby-*/conf/cacert.pem", "certified-*/certs/ca-bundle.crt",
		},
	},
	{
		folders: []string{"vendor"},
		files:   []string{"composer/ca-bundle/res/cacert.pem", "rmccue/requests/certificates/cacert.pem", "guzzle/guzzle/src/Guzzle/Http/Resources/cacert.pem"},
	},
	{
		folders: []string{"."},
		files:   []string{"wp-includes/certificates/ca-bundle.crt", "deps/castore/priv/cacerts.pem", "deps/certifi/priv/cacerts.pem"},
	},
}

// opensslMarks find the folder of an OpenSSL that was installed with a runtime, as by conda, pyenv or Homebrew. A
// program without variables trusts the cert.pem beside such a file. Any other cert.pem may be a server's own.
var opensslMarks = []string{"ssl/ct_log_list.cnf", "openssl/ssl/ct_log_list.cnf", "etc/openssl*/ct_log_list.cnf"}

// Where tools keep interpreters and their libraries: below the user's home, and below an application.
var (
	inHome = []string{
		".local", ".gem", ".local/share/gem", ".rbenv/versions/*", ".rvm/gems/*", ".pyenv/versions/*", ".virtualenvs/*",
		".local/share/virtualenvs/*", ".cache/pypoetry/virtualenvs/*", ".asdf/installs/*/*", ".local/share/mise/installs/*/*",
	}
	inApplication = []string{".", "*", "*/*venv", "*/env", "*/vendor"}
)

// OfLibraries finds the lists of certificates that the libraries and runtimes of the application in dir bring
// along. prefixes are more places, such as /usr or a virtual environment. The paths have no links.
func OfLibraries(dir string, prefixes ...string) (found []string) {
	prefixes = slices.Concat(prefixes, []string{"/usr", "/usr/local", "/var"}, matching(dir, inApplication))
	if home, err := os.UserHomeDir(); err == nil {
		prefixes = append(prefixes, matching(home, inHome)...)
	}
	for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
		for _, mark := range matching(prefix, opensslMarks) {
			found = append(found, matching(filepath.Dir(mark), []string{"cert.pem"})...)
		}
		for _, kind := range bundled {
			for _, folder := range matching(prefix, kind.folders) {
				found = append(found, matching(folder, kind.files)...)
			}
		}
	}
	for i, path := range found {
		found[i], _ = filepath.EvalSymlinks(path) // Debian leads some to the machine's bundle
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(found))), func(path string) bool { return path == "" })
}

// matching takes dir as it is, whatever signs its name has.
func matching(dir string, patterns []string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are constants
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}
