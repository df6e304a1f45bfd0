// Package render turns a template and its data into the bytes of an email or an SMS, ready for package provider.
//
// [LoadTemplates] reads the built-in templates and a folder of the operator's, and refuses those that would send a
// broken email. [Templates.Check] tries a request before it is accepted. [Renderer.Render] writes MIME, and
// [Renderer.RenderResend] the request of Resend's API.
//
// It guarantees:
//
//   - The same input gives the same bytes (OB-03).
//   - A customer's text stays text: it cannot add a header, markup or a recipient.
//   - Each error is a [provider.PermanentError]: the same input would fail again (AC5).
//
// Terms (docs/glossary.md): dedupe key, request, ticket.
package render
