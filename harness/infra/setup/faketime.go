package setup

import "path/filepath"

// Faketime finds libfaketime, with which "mailproof test" moves the clock of an application.
func Faketime() (path string, ok bool) { return faketimeBelow("") }

func faketimeBelow(root string) (path string, ok bool) {
	for _, dir := range []string{"/usr/lib/*-linux-gnu*", "/usr/lib64", "/usr/lib", "/usr/local/lib"} {
		for _, sub := range []string{"/*faketime", ""} { // Fedora has no folder for it
			if found, _ := filepath.Glob(root + dir + sub + "/libfaketimeMT.so.1"); len(found) > 0 { // the pattern is valid
				return found[len(found)-1], true // x86_64 comes after i386
			}
		}
	}
	return "", false
}
