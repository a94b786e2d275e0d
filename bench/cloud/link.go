package cloud

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

// routes sends what 127.0.0.1 sends to itself out through the device, and delivers what comes back.
// The kernel's netem would be simpler, but many virtual machines lack it.
const routes = `link set lo up
link set cloud up mtu 65000 txqueuelen 10000
route add 127.0.0.1 dev cloud table 1
rule add priority 2 table local
rule add priority 1 iif lo from 127.0.0.1 to 127.0.0.1 table 1
rule delete priority 0
`

// openLink routes the traffic of 127.0.0.1, in the calling thread's network, through a new device.
// The items of the line are packets.
func openLink() (line[[]byte], error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return line[[]byte]{}, fmt.Errorf("/dev/net/tun: %w", err)
	}
	if err := configureLink(fd); err != nil {
		return line[[]byte]{}, errors.Join(err, unix.Close(fd))
	}

	buffer := make([]byte, 1<<16) // more than the device's MTU
	receive := func() ([]byte, bool, error) {
		n, err := unix.Read(fd, buffer)
		if err != nil {
			return nil, false, err
		}
		return bytes.Clone(buffer[:n]), true, nil
	}
	release := func(packet []byte) error {
		_, err := unix.Write(fd, packet)
		return err
	}
	return line[[]byte]{fd, receive, release}, nil
}

func configureLink(fd int) error {
	request, err := unix.NewIfreq("cloud")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("creating a TUN device: %w", err)
	}

	// The kernel otherwise drops packets with a local address on any device but lo.
	for name, value := range map[string]string{"cloud/route_localnet": "1", "cloud/accept_local": "1", "cloud/rp_filter": "0", "all/rp_filter": "0"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+name, []byte(value), 0); err != nil {
			return err
		}
	}

	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(routes)
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("ip (apt-get install iproute2): %w\n%s", err, out)
	}
	return nil
}
