package runner

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

// hook is a webhook at the mail API. It is created before the system starts, which needs its
// secret. aim then sets the system's address.
type hook struct{ api, id, secret string }

func newHook(api string) (hook, error) {
	var made struct {
		ID     string `json:"id"`
		Secret string `json:"signing_secret"`
	}
	err := CallAPI(http.MethodPost, api+"/webhooks", map[string]any{
		"endpoint": "http://127.0.0.1:9/not-yet",
		"events":   []string{"email.sent", "email.delivered", "email.delivery_delayed", "email.bounced", "email.complained", "email.suppressed", "email.failed"},
	}, &made)
	return hook{api, made.ID, made.Secret}, err
}

func (h hook) aim(endpoint string) error {
	return CallAPI(http.MethodPatch, h.api+"/webhooks/"+h.id, map[string]any{"endpoint": endpoint}, &struct{}{})
}

// passWebhooks lets the webhooks reach whichever mail service runs.
func (c *variantInfra) passWebhooks() error {
	webhooks, err := faults.StartWebhooks(c.server.(*resendapi.Server), func() (all []string) {
		for _, p := range c.parts.Services.Processes() {
			if strings.HasPrefix(p.Name(), "notifyd-") {
				all = append(all, c.parts.Services.WebhookURL(p.Name()))
			}
		}
		return slices.DeleteFunc(all, func(url string) bool { return url == "" })
	})
	if err != nil {
		return err
	}
	c.webhooks, webhooks.Secret = webhooks, c.hook.secret
	return c.hook.aim(webhooks.URL)
}

// serveLog gives the system the log of the fake whose control API is at control.
func (c *variantInfra) serveLog(cfg *targets.PipelineConfig, control string) error {
	log, err := faults.StartProviderLog(control + "/log")
	if err == nil {
		c.log, cfg.ProviderLog = log, log.URL
	}
	return err
}

// CallAPI sends a JSON request to the fake mail API, and decodes the response.
func CallAPI(method, url string, body, into any) error {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	header := http.Header{"Authorization": {"Bearer re_harness"}, "User-Agent": {"mailproof"}}
	return targets.CallJSON(context.Background(), client, method, url, header, body, into)
}

// passBounces lets the bounce emails reach the mail service, which has another port after each start.
func (c *variantInfra) passBounces(opt *smtp.Options) error {
	relay, err := faults.StartWebhooks(nil, func() []string {
		if base, running := strings.CutSuffix(c.parts.Services.WebhookURL("notifyd-1"), "/resend"); running {
			return []string{base + "/email"}
		}
		return nil
	})
	if err == nil {
		c.webhooks, opt.BounceURL, opt.HTTPAddr = relay, relay.URL, "127.0.0.1:0"
	}
	return err
}
