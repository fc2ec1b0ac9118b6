package config

import (
	"strings"
	"testing"
)

func TestSecretsStayOutOfMessages(t *testing.T) {
	f, err := Parse("[DEFAULT]\nadmin_key = hidden\n[filter:t]\nuse = egg:swift#tempauth\nuser_a_b = hidden\nadmin_key = hidden2\nfernet_key_x = hidden\nlog_level = shown\n", "p.conf")
	if err != nil {
		t.Fatal(err)
	}
	s := f.Section("filter:t")
	for _, key := range []string{"user_a_b", "admin_key", "fernet_key_x", "log_level"} {
		s.Fail(key, "must be otherwise")
	}
	text := f.Err().Error() + strings.Join(f.Advice("filter:t"), "\n")
	if strings.Contains(text, "hidden") || !strings.Contains(text, `"shown"`) || strings.Count(text, "(secret)") != 4 {
		t.Error(text)
	}
	for _, line := range []string{"swift_hash_path_suffix hidden", "user_a_b = 1\nuser_a_b = hidden", "hidden"} {
		_, err := Parse("[a]\n"+line, "p.conf")
		if err == nil || line != "hidden" && strings.Contains(err.Error(), "hidden") {
			t.Error(err)
		}
	}
}

func TestSecretOnItsOwnLineIsNotQuoted(t *testing.T) {
	f, err := Parse("[filter:k]\nencryption_root_secret =\n"+strings.Repeat("hidden1", 6)+"A=\n", "p.conf")
	if err != nil {
		t.Fatal(err)
	}
	f.Section("filter:k")
	if text := strings.Join(f.Advice("filter:k"), "\n"); strings.Contains(text, "hidden") || !strings.Contains(text, "line 3") {
		t.Error(text)
	}
}

func TestMistypedLinesDoNotRevealSecrets(t *testing.T) {
	const key = "hiddenhiddenhiddenhidden+hidden/hiddenhidde"
	for _, lines := range []string{
		"password hidden=", "set password hidden:", "user_a_b hidden .admin http://host",
		"encryption_root_secret " + key + "=", "encryption_root_secret_2" + key + "=",
		key, key + "=", key + "=\n" + key + "=",
		"auth_type = password\n  password = hidden", "auth_type = password\n  region = a\n  Admin_Key:hidden",
		"auth_type = password\n  " + key + "=",
	} {
		f, err := Parse("[filter:t]\n"+lines, "p.conf")
		var advice []string
		if err == nil {
			advice = f.Advice("filter:t")
			s := f.Section("filter:t")
			for _, option := range s.Prefixed("") {
				s.Fail(option, "must be otherwise")
			}
			err = f.Err()
		}
		if text := err.Error() + strings.Join(advice, "\n"); strings.Contains(text, "hidden") || !strings.Contains(text, "line ") {
			t.Errorf("%q: %s", lines, text)
		}
	}
}
