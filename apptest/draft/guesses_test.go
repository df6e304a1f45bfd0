//go:build linux

package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
)

func draftOf(t *testing.T, files texts) (string, application.File) {
	t.Helper()
	text, err := Of(folderWith(t, t.TempDir(), files), false)
	require.NoError(t, err)
	f, err := application.Load(write(t, "mailproof.yaml", strings.Replace(text, "\norder:\n", "\norder: ./order\n", 1)))
	require.NoError(t, err, text)
	return text, f
}

const noMailSetting = "no setting of a mail server was found"

func TestDraftGivesAConstantACommentAndNoValue(t *testing.T) {
	for file, code := range (texts{
		"settings.py": "EMAIL_HOST = config.get('mail', 'host')\nSMTP(settings.EMAIL_HOST, getattr(settings, 'EMAIL_HOST'))",
		"app.py":      "app.config['EMAIL_HOST'] = 'localhost'\nprint(app.config['EMAIL_HOST'])",
		"mail.ts":     "export const EMAIL_HOST: string = settings.mail.host;",
		"Mail.java":   `private static final String EMAIL_HOST = "localhost";`,
		"mail.go":     `const EMAIL_HOST string = "localhost"`,
	}) {
		text, f := draftOf(t, texts{file: code})
		require.Empty(t, f.Env, file)
		require.Contains(t, text, "# EMAIL_HOST: $SMTP_HOST   # a constant in \""+file, file)
		require.Contains(t, text, noMailSetting, file)
	}
}

func TestDraftSetsAConstantThatComesFromTheEnvironment(t *testing.T) {
	for _, files := range []texts{
		{"settings.py": "EMAIL_HOST = env(\n    'EMAIL_HOST',\n)"},
		{"settings.py": "EMAIL_HOST = config('EMAIL_HOST')"},
		{"settings.py": "class Settings(BaseSettings):\n    EMAIL_HOST: str = 'localhost'"},
		{"settings.py": "EMAIL_HOST = 'localhost'\nglobals().update(os.environ)", ".env.example": "EMAIL_HOST=\n"},
		{"mail.js": "const EMAIL_HOST = process.env.EMAIL_HOST"},
		{"mail.js": "const {\n  EMAIL_HOST = 'localhost',\n} = process.env"},
		{"mail.js": "const { EMAIL_HOST } = process.env"},
		{"settings.py": "MAIL_SERVER = os.environ['EMAIL_HOST']"},
	} {
		text, f := draftOf(t, files)
		require.Equal(t, texts{"EMAIL_HOST": "$SMTP_HOST"}, f.Env, files)
		require.NotContains(t, text, "a constant", files)
		require.NotContains(t, text, noMailSetting, files)
	}
}

func TestDraftChoosesNoneOfTwoBrokers(t *testing.T) {
	const compares = "if CELERY_BROKER_URL.startswith('amqp://'):\nelif CELERY_BROKER_URL.startswith('redis://'):\n"
	text, f := draftOf(t, texts{"settings.py": compares + "CELERY_BROKER_URL = os.getenv('CELERY_BROKER_URL')"})
	require.Empty(t, f.Env)
	require.Empty(t, f.Services)
	require.Contains(t, text, "# CELERY_BROKER_URL can lead to rabbitmq or redis.")

	_, f = draftOf(t, texts{"settings.py": compares + "CELERY_BROKER_URL = os.getenv('CELERY_BROKER_URL', 'redis://cache/1')"})
	require.Equal(t, texts{"CELERY_BROKER_URL": "$REDIS_URL"}, f.Env, "the default decides")
}

func TestDraftSaysWhatItDidNotFind(t *testing.T) {
	text, f := draftOf(t, texts{
		"package.json": `{"dependencies": {"mailgun.js": "*", "mysql2": "*", "nodemailer": "*"}}`,
		"index.js":     "listen(process.env.MAIL_PORT)",
	})
	require.Empty(t, f.Processes)
	require.Contains(t, text, "# web: {run: node index.js, ")
	require.Contains(t, text, noMailSetting)
	require.Contains(t, text, "# No setting for mysql was found.")
}

func TestDraftNamesAMissingDatabaseAndAMissingWorker(t *testing.T) {
	const broker, engine = "CELERY_BROKER_URL = os.getenv('CELERY_BROKER_URL', 'redis://cache')\n", `"ENGINE": "django.db.backends.postgresql",`
	for name, c := range map[string]struct {
		files                texts
		noDatabase, noWorker bool
	}{
		"neither":                {texts{"manage.py": "", "settings.py": broker}, true, true},
		"both, in deep folders":  {texts{"manage.py": "", "a/settings.py": broker + engine, "a/utils/celery.py": "Celery[Task]()"}, false, false},
		"only a scheduler":       {texts{"Procfile": "web: ./web\nbeat: celery beat", "settings.py": broker}, false, true},
		"a folder of migrations": {texts{"db/migrations/1.sql": ""}, true, false},
		"a library":              {texts{"requirements.txt": "celery==5.7.0"}, false, true},
	} {
		text, _ := draftOf(t, c.files)
		require.Equal(t, c.noDatabase, strings.Contains(text, "services has no database"), name)
		require.Equal(t, c.noWorker, strings.Contains(text, "no worker was found"), name)
	}
}

func TestDraftNamesTheBrokersThatItLeavesOut(t *testing.T) {
	const rabbit, kafka = "add rabbitmq to services", "add kafka to services"
	for _, c := range []struct {
		files         texts
		rabbit, kafka bool
	}{
		{texts{"pom.xml": "<artifactId>spring-boot-starter-amqp</artifactId>\n<artifactId>spring-kafka</artifactId>"}, true, true},
		{texts{"go.mod": "require github.com/twmb/franz-go v1.0.0"}, false, true},
		{texts{"requirements.txt": "pika==1.3"}, true, false},
		{texts{"application.yml": "host: ${RABBIT_HOST}"}, true, false},
		{texts{"compose.yaml": "services:\n  bus:\n    image: apache/kafka:4"}, false, true},
		{texts{"requirements.txt": "pika==1.3", ".env": "AMQP_URL=amqp://localhost"}, false, false}, // it is in services
		{texts{"package.json": `{"dependencies": {"pikaday": "1"}}`}, false, false},
	} {
		text, _ := draftOf(t, c.files)
		text = strings.ReplaceAll(text, "\n# ", " ")
		require.Equal(t, c.rabbit, strings.Contains(text, rabbit), text)
		require.Equal(t, c.kafka, strings.Contains(text, kafka), text)
	}
}
