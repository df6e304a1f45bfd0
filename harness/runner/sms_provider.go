package runner

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"

	"mailproof/fakes/providers"
	"mailproof/harness/targets"
)

// smsPolicy is at-least-once under the policy idempotent too, because Twilio takes no key.
func (v Variant) smsPolicy() string {
	if v.Policy == AtMostOnce().Policy {
		return v.Policy
	}
	return AtLeastOnce().Policy
}

// startSMS starts the variant's fake of Twilio, if its system sends SMS.
func (c *variantInfra) startSMS(cfg *targets.PipelineConfig) error {
	if !c.spec.System.SMS {
		return nil
	}
	server, err := providers.Start(providers.Options{Provider: providers.Twilio, Seed: c.spec.Seed})
	if err != nil {
		return err
	}
	c.sms, cfg.TwilioURL, cfg.SMSPolicy = server, server.URL, c.spec.Variant.smsPolicy()
	if c.spec.System.ReconcileEvery > 0 {
		c.callbacks = httptest.NewUnstartedServer(c.toMailService())
		cfg.Env["NOTIFYD_TWILIO_CALLBACK_URL"] = "http://" + c.callbacks.Listener.Addr().String() + "/webhooks/twilio"
	}
	return nil
}

// toMailService passes a status callback on to a process that runs. One that fails is lost, as at Twilio.
func (c *variantInfra) toMailService() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", c.parts.Services.PublicAddr()
		},
		Transport:    &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: CallTimeout},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

func (c *variantInfra) closeSMS() error {
	if c.callbacks != nil {
		c.callbacks.Close()
	}
	if c.sms == nil {
		return nil
	}
	return c.sms.Close()
}
