package terminal

import (
	"os"
	"os/user"
)

// Actor is the default of --actor: $USER, or else the name of the account, as under cron. It may be "".
func Actor() string {
	if name := os.Getenv("USER"); name != "" {
		return name
	}
	account, err := user.Current()
	if err != nil {
		return ""
	}
	return account.Username
}
