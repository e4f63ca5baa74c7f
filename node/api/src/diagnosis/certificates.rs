//! What is said about a certificate's problems.

use stint_model::domain::certificate::{CertificateProblem, TlsPort};

use super::Advice;
use crate::http::html::format::{span, time};

pub(super) fn advice(port: TlsPort, problem: &CertificateProblem) -> Advice {
    let (name, runbook) = match port {
        TlsPort::Https => ("HTTPS certificate", "stintportcertificateends"),
        TlsPort::Resp => ("certificate of the Redis port", "stintportcertificateends"),
        TlsPort::Cluster => ("cluster certificate", "stintclustercertificateends"),
    };
    let renew = format!("Renew the files in {0}.cert and {0}.key. Stint loads them without a restart.", port.section());
    match problem {
        CertificateProblem::Expired(at) => Advice::new(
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
            runbook,
            format!("the new {name} wasn’t loaded, so the previous one is still in use"),
            "Correct what the error names. A restart would use the new files, or fail.",
        )
        .because(error),
        CertificateProblem::AuthoritiesDiffer => Advice::new(
            "authorities-differ",
            runbook,
            "the file in cluster.tls.ca differs from the authorities in use",
            "That file is read only at the start. If the change is intended, restart the processes one at a time.",
        ),
    }
}
