package main

import "errors"

// secrets models an emulator of Google's Secret Manager: the latest version of a secret stays until the secret is
// deleted, and concurrent clients that add versions to one secret get different numbers.
type secrets struct {
	*trial
	common   string // a secret to which all stories add versions
	versions uniqueSet
}

func newSecrets(t *trial) model {
	s := &secrets{trial: t}
	return model{story: flow{s.rotate, s.addToCommon}.run, spans: []span{s.createCommon}}
}

func (s *secrets) call(method string, request ...protoMessage) (protoMessage, error) {
	return s.callGRPC("google.cloud.secretmanager.v1.SecretManagerService/"+method, request...)
}

func (s *secrets) create() (name string, err error) {
	secret, err := s.call("CreateSecret", textField(1, "projects/judged"), textField(2, s.name("secret")), messageField(3))
	return secret.text(1), err
}

func (s *secrets) addVersion(secret, value string) (name string, err error) {
	version, err := s.call("AddSecretVersion", textField(1, secret), messageField(2, textField(1, value)))
	if err != nil {
		return "", err
	}
	return version.text(1), s.versions.add("the version", version.text(1))
}

func (s *secrets) watchVersion(name, value string) *cell {
	return s.watch(name, value, func() (string, error) {
		version, err := s.call("AccessSecretVersion", textField(1, name))
		if errors.Is(err, grpcNotFound) {
			return "", nil
		}
		return version.field(2).text(1), err
	})
}

func (s *secrets) rotate() error {
	secret, err := s.create()
	if err != nil {
		return err
	}
	return s.overwrite(s.watchVersion(secret+"/versions/latest", ""), func(value string) (err error) {
		if value == "" {
			_, err = s.call("DeleteSecret", textField(1, secret))
		} else {
			_, err = s.addVersion(secret, value)
		}
		return err
	})
}

// createCommon creates the common secret in the first step, and adds a version to it after each fault.
func (s *secrets) createCommon() (after func() error, err error) {
	if s.common == "" {
		s.common, err = s.create()
	}
	return s.addToCommon, err
}

func (s *secrets) addToCommon() error {
	value := s.name("v")
	version, err := s.addVersion(s.common, value)
	if err != nil {
		return err
	}
	return s.watchVersion(version, value).check()
}
