//! What is said about a certificate's problems.

use stint_model::health::certificate::{AuthoritiesChange, CertificateProblem, TlsPort};

use super::Advice;
use crate::format::{span, time};

pub(super) fn advice(port: TlsPort, problem: &CertificateProblem) -> Advice {
    let (name, runbook) = match port {
        TlsPort::Https => ("HTTPS certificate", "stintportcertificateends"),
        TlsPort::Resp => ("certificate of the Redis port", "stintportcertificateends"),
        TlsPort::Cluster => ("cluster certificate", "stintclustercertificateends"),
    };
    let renew = format!("Renew the files in {0}.cert and {0}.key. Stint loads them without a restart.", port.section());
    match problem {
        CertificateProblem::Expired { at, is_issuer: true } => Advice::new(
            "certificate-expired",
            runbook,
            format!("the issuer of the {name} has expired, so new connections fail unless clients trust it directly"),
            format!(
                "Replace the issuer’s certificate in {}.cert. If it is a copy of a root, remove it.",
                port.section()
            ),
        )
        .because(&format!("it ended at {}", time(*at))),
        CertificateProblem::NotForServers => Advice::new(
            "certificate-not-for-servers",
            runbook,
            format!("the {name} isn’t for servers, so clients that check it refuse it"),
            "Issue it again, with serverAuth in its extended key usage.",
        ),
        CertificateProblem::Expired { at, .. } => Advice::new(
            "certificate-expired",
            runbook,
            format!("the {name} has expired, so new connections fail"),
            renew,
        )
        .because(&format!("it ended at {}", time(*at))),
        CertificateProblem::NotValidUntil(at) => Advice::new(
            "certificate-not-yet-valid",
            runbook,
            format!("the {name} isn’t valid yet, so new connections fail"),
            "Check the clocks of this machine and of the authority, or put the previous files back.",
        )
        .because(&format!("it begins at {}", time(*at))),
        CertificateProblem::ExpiresIn(left) => {
            Advice::new("certificate-ends", runbook, format!("the {name} expires in {}", span(*left)), renew)
        }
        CertificateProblem::Refused(error) => Advice::new(
            "certificate-refused",
            "stintcertificaterefused",
            format!("the new {name} wasn’t loaded, so the previous one is still in use"),
            "Correct what the error names. A restart would use the new files, or fail.",
        )
        .because(error),
        CertificateProblem::SpareExpired(at) => Advice::new(
            "certificate-signer-expired",
            runbook,
            format!("a signer at the end of the chain of the {name} has expired"),
            format!(
                "Remove it from {}.cert, or replace it. Clients that trust an earlier signer still work.",
                port.section()
            ),
        )
        .because(&format!("it ended at {}", time(*at))),
        CertificateProblem::AuthoritiesDiffer(change) => about_authorities(*change, runbook),
    }
}

fn about_authorities(change: AuthoritiesChange, runbook: &'static str) -> Advice {
    let (finding, cure) = match change {
        AuthoritiesChange::LocksOut => (
            "the file in cluster.tls.ca lacks the authority in use, or can’t be read",
            "Don’t restart this process: it would refuse its peers. Put the old and the new authority into that file.",
        ),
        AuthoritiesChange::Harmless => (
            "the file in cluster.tls.ca differs from the authorities in use",
            "That file is read only at the start. If the change is intended, restart the processes one at a time.",
        ),
    };
    Advice::new("authorities-differ", runbook, finding, cure)
}
