package unsubscribe

import (
	_ "embed"
	"html/template"
	"net/http"
	"strings"
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Parse(pageText))

// page has its words in the languages of the built-in emails.
type page map[string]words

type words struct{ Title, Text, Button string }

var (
	question = page{
		"en": {"Unsubscribe from our offers?", "You will still get your tickets, and messages that you ask for.", "Unsubscribe"},
		"vi": {"Hủy đăng ký nhận ưu đãi?", "Bạn vẫn sẽ nhận được vé và những thông báo mà bạn yêu cầu.", "Hủy đăng ký"},
	}
	done = page{
		"en": {"You are unsubscribed", "We will send you no more offers. You will still get your tickets.", ""},
		"vi": {"Bạn đã hủy đăng ký", "Chúng tôi sẽ không gửi ưu đãi cho bạn nữa. Bạn vẫn sẽ nhận được vé.", ""},
	}
	broken = page{
		"en": {"This link does not work", "You are not unsubscribed. Open the whole link in our latest email, or write to us.", ""},
		"vi": {"Liên kết này không hợp lệ", "Bạn chưa hủy đăng ký. Hãy mở toàn bộ liên kết trong email mới nhất của chúng tôi, hoặc liên hệ với chúng tôi.", ""},
	}
	failed = page{
		"en": {"You are not unsubscribed yet", "Something failed on our side. Please try again in a minute.", "Unsubscribe"},
		"vi": {"Bạn chưa hủy đăng ký", "Hệ thống của chúng tôi gặp lỗi. Vui lòng thử lại sau một phút.", "Hủy đăng ký"},
	}
)

func (h Handler) show(w http.ResponseWriter, r *http.Request, status int, p page) {
	language := "en"
	if strings.HasPrefix(strings.ToLower(r.Header.Get("Accept-Language")), "vi") {
		language = "vi"
	}
	head := w.Header()
	head.Set("Content-Type", "text/html; charset=utf-8")
	head.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
	head.Set("Cache-Control", "no-store")
	head.Set("Referrer-Policy", "no-referrer")
	w.WriteHeader(status)
	_ = pageTemplate.Execute(w, map[string]any{"Language": language, "Sender": h.Sender, "Words": p[language]}) // the client has gone
}
