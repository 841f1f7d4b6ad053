// The certificates that ca.crl revokes. The file is trusted as ca.crt is, so neither the signatures
// nor the dates of its lists count.

package flotilla

import (
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc/credentials"
)

const revocationsPeriod = time.Second // an open connection reads the file this often

var errRevoked = errors.New("the server's certificate is revoked")

type certificateID struct{ issuer, serial string }

// idOf gives the issuer a canonical form: a list and a certificate may encode one name differently.
func idOf(issuer pkix.RDNSequence, serial *big.Int) certificateID {
	name := strings.Join(strings.Fields(strings.ToLower(issuer.String())), " ")
	return certificateID{name, serial.String()}
}

// readRevoked returns no certificate if the file is missing.
func readRevoked(certsDir string) (map[certificateID]bool, error) {
	path := filepath.Join(certsDir, "ca.crl")
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	revoked := map[certificateID]bool{}
	lists := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		// ParseRevocationList would refuse version 1, which `openssl ca` writes.
		list, err := x509.ParseDERCRL(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s is unreadable: %w", path, err)
		}
		for _, entry := range list.TBSCertList.RevokedCertificates {
			revoked[idOf(list.TBSCertList.Issuer, entry.SerialNumber)] = true
		}
		lists++
	}
	if len(text) > 0 && (lists == 0 || lists != bytes.Count(text, []byte("-----BEGIN"))) {
		return nil, fmt.Errorf("%s is unreadable: it must hold revocation lists in PEM", path)
	}
	return revoked, nil
}

// checkChains returns errRevoked if the file lists a server's certificate, or an authority of it.
func checkChains(certsDir string, chains [][]*x509.Certificate) error {
	revoked, err := readRevoked(certsDir)
	if len(revoked) == 0 {
		return err
	}
	for _, chain := range chains {
		for _, certificate := range chain {
			var issuer pkix.RDNSequence
			if _, err := asn1.Unmarshal(certificate.RawIssuer, &issuer); err != nil {
				return err
			}
			if revoked[idOf(issuer, certificate.SerialNumber)] {
				return errRevoked
			}
		}
	}
	return nil
}

// unrevoked is TLS that refuses a revoked server, and hangs up on one that is revoked later.
type unrevoked struct {
	credentials.TransportCredentials
	certsDir string
}

func (u unrevoked) Clone() credentials.TransportCredentials {
	return unrevoked{u.TransportCredentials.Clone(), u.certsDir}
}

func (u unrevoked) ClientHandshake(ctx context.Context, authority string,
	socket net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := u.TransportCredentials.ClientHandshake(ctx, authority, socket)
	if err != nil {
		return nil, nil, err
	}
	chains := info.(credentials.TLSInfo).State.VerifiedChains
	if err := checkChains(u.certsDir, chains); err != nil {
		socket.Close()
		return nil, nil, err
	}
	open, stop := context.WithCancel(context.Background())
	go func() {
		for sleep(open, revocationsPeriod) {
			// A file that is unreadable may be half copied. It stops only new connections.
			if errors.Is(checkChains(u.certsDir, chains), errRevoked) {
				socket.Close()
				return
			}
		}
	}()
	return watchedConn{secured, stop}, info, nil
}

type watchedConn struct {
	net.Conn
	stopWatching context.CancelFunc
}

func (c watchedConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}
