package contract

// Attachment is a file in an email.
type Attachment struct {
	Filename    string `json:"filename"`
	ContentType string `json:"content_type,omitempty"` // empty: by the extension of Filename
	Content     []byte `json:"content"`                // base64 in JSON
	// ContentID makes it an inline image, which the HTML shows as cid:ID.
	ContentID string `json:"content_id,omitempty"`
}

// Limits of the attachments of one email.
const (
	MaxAttachments     = 10
	MaxAttachmentBytes = 5 << 20 // all together, before base64
)
