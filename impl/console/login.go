package console

import (
	"net"
	"net/http"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

const (
	sessionCookie = daemon.ConsoleCookie + "session"
	oidcCookie    = daemon.ConsoleCookie + "login"
)

var errNoSession error = &iamapi.Error{Status: http.StatusUnauthorized, Message: "Your session has ended. Log in again."}

// secure reports whether the browser uses TLS, which may end at a load balancer.
func (v *visit) secure() bool { return v.req.TLS || v.req.Header.Get("X-Forwarded-Proto") == "https" }

func scheme(secure bool) string {
	if secure {
		return "https://"
	}
	return "http://"
}

// cookieName includes the port, because browsers share cookies between ports. With TLS, its prefix keeps other hosts from setting it.
func (v *visit) cookieName(name string) string {
	if _, port, err := net.SplitHostPort(v.req.Host); err == nil && strings.Trim(port, "0123456789") == "" {
		name += "_" + port
	}
	if v.secure() {
		return "__Host-" + name
	}
	return name
}

// cookie returns "" if there are several, because a page on another port of this host can add one.
func (v *visit) cookie(name string) string {
	if all := (&http.Request{Header: v.req.Header}).CookiesNamed(v.cookieName(name)); len(all) == 1 {
		return all[0].Value
	}
	return ""
}

// setCookie sets a cookie, or removes it if the value is empty.
func (v *visit) setCookie(name, value string, life time.Duration) {
	c := http.Cookie{Name: v.cookieName(name), Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: v.secure(), SameSite: http.SameSiteLaxMode}
	if value == "" {
		c.MaxAge = -1
	}
	v.cookies = append(v.cookies, c.String())
}

// authenticate finds the session, and ends it if its key has been revoked, even for a while.
func (v *visit) authenticate() (err error) {
	cookie := v.cookie(sessionCookie)
	if v.session = v.sessions.get(cookie); v.session == nil {
		return errNoSession
	}
	v.who, err = v.call("GetCallerIdentity")
	if err != nil && describe(err).Status < http.StatusInternalServerError || err == nil && v.who.KeyVersion != v.session.keyVersion {
		v.sessions.end(cookie)
		return errNoSession
	}
	return err
}

type loginData struct {
	Next, Problem string
	OIDC          bool
}

func (v *visit) loginPage() (*web.Response, error) {
	data := loginData{Next: localPath(v.param("next")), OIDC: v.oidc != nil}
	if v.param("ended") != "" {
		data.Problem = describe(errNoSession).Message
	}
	return v.page("login", "", "Log in", data)
}

func (v *visit) login() (*web.Response, error) {
	keys := iamapi.Credentials{AccessKeyID: strings.TrimSpace(v.param("access_key")), SecretAccessKey: strings.TrimSpace(v.param("secret_key"))}
	takeBack, ok := v.attempts.begin(v.req.RemoteAddr, keys.AccessKeyID)
	if !ok {
		return nil, refusal(http.StatusTooManyRequests, "Too many logins have failed. Try again in a minute.")
	}
	resp, err := v.begin(&session{keys: keys}, v.param("next"))
	if err != nil && describe(err).Status < http.StatusInternalServerError {
		v.req.Meta.Log.Warn("a login to the console has failed", "from", v.req.RemoteAddr, "code", describe(err).Code)
		return nil, refusal(http.StatusForbidden, "The access key or the secret key is wrong, disabled or expired.")
	}
	takeBack()
	return resp, err
}

// begin starts a session if the cluster accepts its key.
func (v *visit) begin(s *session, next string) (*web.Response, error) {
	v.session = s
	who, err := v.call("GetCallerIdentity")
	if v.session = nil; err != nil {
		return nil, err
	}
	v.sessions.end(v.cookie(sessionCookie))
	s.account, s.user, s.keyVersion = who.Account, who.Arn+s.user, who.KeyVersion
	v.setCookie(sessionCookie, v.sessions.add(s), v.sessions.life)
	if v.session, v.who = s, who; v.may("GetTraffic") {
		_, _ = v.call("GetTraffic") // it starts the recording, so that the first look finds something
	}
	return v.redirect(localPath(next)), nil
}

func (v *visit) logout() (*web.Response, error) {
	v.sessions.end(v.cookie(sessionCookie))
	v.setCookie(sessionCookie, "", 0)
	return v.redirect("/login"), nil
}
