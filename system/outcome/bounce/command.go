package bounce

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"mailproof/system/platform/secreturl"
)

// tempFailure makes a mail server keep the email and run the command again.
type tempFailure struct{ error }

// ExitCode is the status with which a program ends after err: EX_TEMPFAIL of sysexits.h if [Command] failed, else 1.
func ExitCode(err error) int {
	if _, ok := errors.AsType[tempFailure](err); ok {
		return 75
	}
	return 1
}

// Command posts an email to the running service. It needs no configuration, which a mail server's pipe would not have.
func Command(program string) *cobra.Command {
	var passwordFile string
	variable := strings.ToUpper(program) + "_EMAIL_WEBHOOK_PASSWORD"
	cmd := &cobra.Command{
		Use:   "bounce URL",
		Short: "Pass a bounce or complaint email from standard input to the running service",
		Long: "URL is the service's WEBHOOK_ADDR. The command is made for an alias of a mail server, and needs no variables.\n" +
			"It sends the password in --password-file, or else that in " + variable + ", if any.\n" +
			"It exits with 0 even if the email is no report, and with 75 after any failure, so that the mail server tries again.",
		Example: `  bounces: "|/usr/local/bin/` + program + ` bounce http://127.0.0.1:8082"    in /etc/aliases`,
		RunE: func(cmd *cobra.Command, args []string) error {
			password := os.Getenv(variable)
			if passwordFile != "" {
				content, err := os.ReadFile(passwordFile)
				if err != nil {
					return tempFailure{fmt.Errorf("--password-file: %w", err)}
				}
				password = strings.TrimSpace(string(content))
			}
			if err := post(cmd.Context(), args, first(secrets(password)), cmd.InOrStdin()); err != nil {
				return tempFailure{err}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&passwordFile, "password-file", "", "`file` with the password of /webhooks/email")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return tempFailure{err} })
	return cmd
}

func post(ctx context.Context, args []string, password string, email io.Reader) error {
	target, err := url.Parse(first(args))
	if err != nil || len(args) != 1 || target.Host == "" {
		return errors.New("bounce takes one argument, the URL of WEBHOOK_ADDR, such as http://127.0.0.1:8082")
	}
	if err := secreturl.Check(args[0]); err != nil {
		return fmt.Errorf("the URL %w", err)
	}
	if target.Path == "" || target.Path == "/" {
		target.Path = emailPath
	}
	head, err := io.ReadAll(io.LimitReader(email, maxBody))
	if err == nil {
		_, err = io.Copy(io.Discard, email)
	}
	if err != nil {
		return fmt.Errorf("read the email: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), bytes.NewReader(head))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "message/rfc822")
	if password != "" {
		request.SetBasicAuth("bounce", password)
	}
	// A redirect would turn the POST into a GET, whose 200 means nothing.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close() // only the status counts
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s responded with %s: it is not the service's WEBHOOK_ADDR, or the route is closed: "+
			"it needs BOUNCE_ADDRESS or EMAIL_WEBHOOK_PASSWORD, and no EMAIL_WEBHOOK_DISABLED", target.Redacted(), response.Status)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s responded with %s", target.Redacted(), response.Status)
	}
	return nil
}
