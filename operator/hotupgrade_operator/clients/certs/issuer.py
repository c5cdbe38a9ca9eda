"""Issues X.509 certificates with new keys. Everything is PEM."""

import datetime
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

DAY = datetime.timedelta(days=1)
CA_LIFE = 3650 * DAY
LEAF_LIFE = 90 * DAY
CLOCK_SKEW = datetime.timedelta(hours=1)


def issue_ca(now: datetime.datetime) -> tuple[bytes, bytes]:
    """Returns the certificate and its key."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name("hotupgrade")
    ca = (
        _builder(name, name, key.public_key(), now, CA_LIFE)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(sign=True), critical=True)
        # Distinguishes CAs of the same name; RFC 5280, 4.2.1.2.
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return ca.public_bytes(serialization.Encoding.PEM), _private_pem(key)


def issue_leaf(
    ca_pem: bytes,
    ca_key_pem: bytes,
    now: datetime.datetime,
    common_name: str,
    dns_names: Sequence[str] = (),
) -> tuple[bytes, bytes]:
    """Returns the certificate and its key. It is for a server if there are DNS names, else for a
    client."""
    ca = load(ca_pem)
    ca_key = serialization.load_pem_private_key(ca_key_pem, None)
    if not isinstance(ca_key, ec.EllipticCurvePrivateKey):
        raise ValueError("cannot use the CA's key: must be an elliptic curve key")
    key = ec.generate_private_key(ec.SECP256R1())
    purpose = ExtendedKeyUsageOID.SERVER_AUTH if dns_names else ExtendedKeyUsageOID.CLIENT_AUTH
    builder = (
        _builder(_name(common_name[:64]), ca.subject, key.public_key(), now, LEAF_LIFE)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(sign=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage([purpose]), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False
        )
    )
    if dns_names:
        names = x509.SubjectAlternativeName([x509.DNSName(name) for name in dns_names])
        builder = builder.add_extension(names, critical=False)
    leaf = builder.sign(ca_key, hashes.SHA256())
    return leaf.public_bytes(serialization.Encoding.PEM), _private_pem(key)


def load(pem: bytes) -> x509.Certificate:
    return x509.load_pem_x509_certificate(pem)


def is_pair(pem: bytes, key_pem: bytes) -> bool:
    """False also if one of them cannot be read."""
    try:
        key = serialization.load_pem_private_key(key_pem, None)
        return key.public_key() == load(pem).public_key()
    except ValueError, TypeError:  # TypeError: the key is encrypted
        return False


def is_among(pem: bytes, bundle: bytes) -> bool:
    """False also if one of them cannot be read."""
    try:
        return load(pem) in x509.load_pem_x509_certificates(bundle)
    except ValueError:
        return False


def _name(common: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common)])


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePublicKey,
    now: datetime.datetime,
    life: datetime.timedelta,
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(now + life)
    )


def _usage(sign: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not sign,
        key_cert_sign=sign,
        crl_sign=sign,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _private_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
