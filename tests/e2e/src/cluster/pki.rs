//! The lab's certificate authority for servers and clients, and the key that signs service account tokens.
//!
//! Everything is written to files for the components to read. Nothing is renewed, because a lab lives for hours at
//! most.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};

use crate::system::site::write;

/// The certificate authority of one lab.
#[derive(Debug)]
pub struct Authority {
    directory: PathBuf,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its key, as PEM files.
#[derive(Debug, Clone)]
pub struct Pair {
    /// The certificate's file.
    pub certificate: PathBuf,
    /// The private key's file.
    pub key: PathBuf,
}

impl Authority {
    /// Creates a CA and the service account key in `directory`.
    ///
    /// # Errors
    /// Key generation fails, or a file cannot be written.
    pub fn create(directory: &Path) -> Result<Self> {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = name("lbstack-lab", None);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate().context("make the lab's root key")?;
        let certificate = parameters.self_signed(&key).context("sign the lab's root certificate")?;
        write(&directory.join("ca.crt"), certificate.pem())?;
        write(&directory.join("ca.key"), key.serialize_pem())?;
        let tokens = KeyPair::generate().context("make the service account key")?;
        write(&directory.join("service-accounts.key"), tokens.serialize_pem())?;
        write(&directory.join("service-accounts.pub"), tokens.public_key_pem())?;
        Ok(Self { directory: directory.to_owned(), issuer: Issuer::new(parameters, key) })
    }

    /// The root certificate's file.
    #[must_use]
    pub fn certificate(&self) -> PathBuf {
        self.directory.join("ca.crt")
    }

    /// The key that signs service account tokens, and the public key that checks them.
    #[must_use]
    pub fn service_accounts(&self) -> Pair {
        let public = self.directory.join("service-accounts.pub");
        Pair { certificate: public, key: self.directory.join("service-accounts.key") }
    }

    /// Issues a client certificate for `user` in `group`, as `FILE.crt` and `FILE.key`.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn client(&self, file: &str, user: &str, group: &str) -> Result<Pair> {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = name(user, Some(group));
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.issue(file, parameters)
    }

    /// Issues a server certificate for the given names and addresses, as `FILE.crt` and `FILE.key`.
    ///
    /// # Errors
    /// A name is not a valid DNS name, or a file cannot be written.
    pub fn server(&self, file: &str, names: &[&str], addresses: &[IpAddr]) -> Result<Pair> {
        let names: Vec<String> = names.iter().map(ToString::to_string).collect();
        let mut parameters = CertificateParams::new(names).with_context(|| format!("the names of {file}"))?;
        parameters.subject_alt_names.extend(addresses.iter().map(|address| SanType::IpAddress(*address)));
        parameters.distinguished_name = name(file, None);
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.issue(file, parameters)
    }

    fn issue(&self, file: &str, mut parameters: CertificateParams) -> Result<Pair> {
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().with_context(|| format!("make the key of {file}"))?;
        let signed =
            parameters.signed_by(&key, &self.issuer).with_context(|| format!("sign the certificate of {file}"))?;
        let pair = Pair {
            certificate: self.directory.join(format!("{file}.crt")),
            key: self.directory.join(format!("{file}.key")),
        };
        write(&pair.certificate, signed.pem())?;
        write(&pair.key, key.serialize_pem())?;
        Ok(pair)
    }
}

fn name(common: &str, organisation: Option<&str>) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common);
    if let Some(organisation) = organisation {
        name.push(DnType::OrganizationName, organisation);
    }
    name
}
