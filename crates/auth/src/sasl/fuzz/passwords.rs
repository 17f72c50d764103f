//! Fuzz entries of logins. No input may cause a panic, or a login: the passwords and keys here are not in reach of a fuzzer.

use crate::protocol::messages::metadata_records::UserScramCredentialRecord;
use crate::sasl::client::{Account, Visit};
use crate::sasl::scram::Hash;
use crate::sasl::{Login, Mechanism, Passwords, Secret, Step, Users};

/// Separates the messages of a login. No UTF-8 has this byte.
const NEXT: u8 = 0xff;

/// The user `u`.
struct One(Passwords, UserScramCredentialRecord);

impl Users for One {
    fn passwords(&self) -> &Passwords {
        &self.0
    }

    fn credential(&self, _: Hash, name: &str) -> Option<&UserScramCredentialRecord> {
        Some(&self.1).filter(|it| it.name == name)
    }
}

/// The messages of a client. The first byte selects the mechanism. The server's nonce is `s`.
pub fn fuzz_login(bytes: &[u8]) {
    let Some((choice, messages)) = bytes.split_first() else {
        return;
    };
    let (mechanism, hash) = match choice % 3 {
        0 => (Mechanism::Plain, Hash::Sha256),
        1 => (Mechanism::Scram(Hash::Sha256), Hash::Sha256),
        _ => (Mechanism::Scram(Hash::Sha512), Hash::Sha512),
    };
    // A fuzzer learns what is compared, so this also shows that no password is compared as it is.
    let password = "a password that nobody guesses".to_owned();
    let credential = hash.credential("u", b"salt", 4096, password.as_bytes());
    let users = One(Passwords([("u".to_owned(), password)].into()), credential);
    let mut login = Login::new(mechanism, "s".to_owned());
    for message in messages.split(|byte| *byte == NEXT) {
        match login.step(message, &users) {
            Ok(Step::Challenge(challenge)) => assert!(challenge.len() <= message.len() + 100),
            Ok(done) => panic!("a login without the password: {done:?}"),
            Err(_) => return,
        }
    }
}

/// The SCRAM messages of a server at which the broker or a tool logs in. The client's nonce is `c`.
pub fn fuzz_visit(bytes: &[u8]) {
    let account = Account {
        mechanism: Mechanism::Scram(Hash::Sha256),
        user: "u".to_owned(),
        password: Secret("p".to_owned()),
        kerberos: None,
    };
    let mut visit = Visit::new(&account, "c".to_owned());
    let heard = bytes.split(|byte| *byte == NEXT);
    // The third step compares the server's proof, which a fuzzer would learn.
    for message in std::iter::once(&[][..]).chain(heard).take(2) {
        if let Ok(step) = visit.advance(message) {
            assert!(step.is_some(), "the server has proven nothing yet");
        }
    }
}

#[test]
fn fuzz_seeds() {
    let seeds: [&[u8]; 4] = [
        b"\0u\0u\0password",
        b"\x01n,a=u,n=u,r=c,x=y\xffc=biws,r=cs,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
        b"\x02y,,n=a=2C=3D,r=c\xffc=biws,r=cs,p=AAAA",
        b"r=cs,s=c2FsdA==,i=409",
    ];
    for seed in seeds {
        for at in 0..seed.len() {
            for byte in [0, b',', b'=', b'n', 0xc3, NEXT] {
                let mut bytes = seed.to_vec();
                bytes[at] = byte;
                for bytes in [&bytes[..], &bytes[..=at]] {
                    fuzz_login(bytes);
                    fuzz_visit(bytes);
                }
            }
        }
    }
}
