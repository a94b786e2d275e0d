package main

// keyRings models an emulator of Google's Cloud KMS: a key decrypts what it has encrypted, and concurrent clients
// that add versions to one key get different numbers.
type keyRings struct {
	*trial
	ring, common string // all stories add versions to the common key
	versions     uniqueSet
}

func newKeyRings(t *trial) model {
	k := &keyRings{trial: t}
	return model{story: flow{k.encrypt, k.addVersion}.run, spans: []span{k.createRing}}
}

func (k *keyRings) call(method string, request ...protoMessage) (protoMessage, error) {
	return k.callGRPC("google.cloud.kms.v1.KeyManagementService/"+method, request...)
}

// createRing creates the ring and the common key in the first step, and adds a version after each fault.
func (k *keyRings) createRing() (after func() error, err error) {
	if k.ring != "" {
		return k.addVersion, nil
	}
	ring, err := k.call("CreateKeyRing", textField(1, "projects/judged/locations/here"), textField(2, k.name("ring")))
	if err != nil {
		return nil, err
	}
	k.ring = ring.text(1)
	k.common, err = k.createKey()
	return k.addVersion, err
}

func (k *keyRings) createKey() (name string, err error) {
	key, err := k.call("CreateCryptoKey", textField(1, k.ring), textField(2, k.name("key")), messageField(3))
	return key.text(1), err
}

func (k *keyRings) addVersion() error {
	version, err := k.call("CreateCryptoKeyVersion", textField(1, k.common))
	if err != nil {
		return err
	}
	return k.versions.add("the version", version.text(1))
}

func (k *keyRings) encrypt() error {
	key, err := k.createKey()
	if err != nil {
		return err
	}
	text := k.name("text")
	encrypted, err := k.call("Encrypt", textField(1, key), textField(2, text))
	if err != nil {
		return err
	}
	return k.watch("what "+key+" decrypts", text, func() (string, error) {
		decrypted, err := k.call("Decrypt", textField(1, key), textField(2, encrypted.text(2)))
		return decrypted.text(1), err
	}).check()
}
