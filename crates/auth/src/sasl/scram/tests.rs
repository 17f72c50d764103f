use super::*;
use crate::sasl::{Delegation, Login, Mechanism, Passwords};

struct Known(Vec<UserScramCredentialRecord>, Passwords);

impl Known {
    fn of(credentials: Vec<UserScramCredentialRecord>) -> Known {
        Known(credentials, Passwords::default())
    }
}

impl Users for Known {
    fn passwords(&self) -> &Passwords {
        &self.1
    }

    fn credential(&self, hash: Hash, name: &str) -> Option<&UserScramCredentialRecord> {
        let mut all = self.0.iter();
        all.find(|it| it.name == name && it.mechanism == hash.code())
    }

    fn delegation(&self, id: &str) -> Option<Delegation<'_>> {
        (id == "token").then_some(Delegation {
            owner: "alice",
            hmac: b"abc",
            expires: TimestampMs(7),
        })
    }
}

fn credential(hash: Hash, name: &str, password: &str, salt: &[u8]) -> UserScramCredentialRecord {
    let iterations = NonZeroU32::new(4096).unwrap();
    let salted = hash.salted_password(password, salt, iterations);
    hash.credential(name, salt, 4096, &salted)
}

/// The example of RFC 7677, section 3.
#[test]
fn the_example_of_the_rfc_is_followed() {
    let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let users = Known::of(vec![credential(Hash::Sha256, "user", "pencil", &salt)]);
    let nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".to_owned();
    let mut login = Login::new(Mechanism::Scram(Hash::Sha256), nonce);
    let first = login.step(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO", &users);
    let challenge =
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
    assert_eq!(first, Ok(Step::Challenge(challenge.as_bytes().to_vec())));
    let last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    let expected = Step::Done {
        user: "user".to_owned(),
        last: b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=".to_vec(),
    };
    assert_eq!(login.step(last.as_bytes(), &users), Ok(expected));
}

/// Logs in as a client does, and returns the user's name or the refusal.
fn log_in(hash: Hash, name: &str, password: &str, users: &Known) -> Result<String, Refusal> {
    log_in_with(hash, &format!("n={name},r=client"), password, users)
}

fn log_in_with(hash: Hash, bare: &str, password: &str, users: &Known) -> Result<String, Refusal> {
    let mut login = Login::new(Mechanism::Scram(hash), "server".to_owned());
    let Step::Challenge(challenge) = login.step(format!("n,,{bare}").as_bytes(), users)? else {
        panic!("a challenge");
    };
    let challenge = String::from_utf8(challenge).unwrap();
    let fields: Vec<&str> = challenge.split(',').map(|field| &field[2..]).collect();
    let salt = BASE64_STANDARD.decode(fields[1]).unwrap();
    let salted = hash.salted_password(password, &salt, fields[2].parse().unwrap());
    let unsigned = format!("c=biws,r={}", fields[0]);
    let signed = format!("{bare},{challenge},{unsigned}");
    let client_key = hash.hmac(&salted, b"Client Key");
    let signature = hash.hmac(&hash.digest(&client_key), signed.as_bytes());
    let proof: Vec<u8> = client_key
        .iter()
        .zip(signature)
        .map(|(a, b)| a ^ b)
        .collect();
    let last = format!("{unsigned},p={}", BASE64_STANDARD.encode(proof));
    match login.step(last.as_bytes(), users)? {
        Step::Done { user, .. } => Ok(user),
        Step::Challenge(_) => panic!("the end"),
    }
}

#[test]
fn only_the_right_password_is_accepted() {
    for hash in [Hash::Sha256, Hash::Sha512] {
        let users = Known::of(vec![
            credential(hash, "alice", "wonder", b"salt"),
            credential(hash, "a,b=c", "odd", b"other"),
        ]);
        assert_eq!(log_in(hash, "alice", "wonder", &users), Ok("alice".into()));
        assert_eq!(log_in(hash, "a=2Cb=3Dc", "odd", &users), Ok("a,b=c".into()));
        for (name, password) in [("alice", "odd"), ("bob", "wonder"), ("bob", "")] {
            let refusal = log_in(hash, name, password, &users).unwrap_err();
            assert_eq!(refusal.told, None, "{refusal:?}");
        }
    }
}

#[test]
fn a_token_logs_in_as_its_owner() {
    for hash in [Hash::Sha256, Hash::Sha512] {
        let users = Known::of(vec![credential(hash, "alice", "wonder", b"salt")]);
        for (bare, password, is_accepted) in [
            ("n=token,r=x,tokenauth=true", "YWJj", true),
            ("n=token,r=x,other=1,tokenauth=TRUE", "YWJj", true),
            ("n=token,r=x,tokenauth=true", "wonder", false),
            ("n=token,r=x,tokenauth=false", "YWJj", false),
            ("n=alice,r=x,tokenauth=true", "wonder", false),
            ("n=alice,r=x,tokenauth=false", "wonder", true),
        ] {
            let user = log_in_with(hash, bare, password, &users).ok();
            assert_eq!(user.as_deref(), is_accepted.then_some("alice"), "{bare}");
            let mut login = Login::new(Mechanism::Scram(hash), "server".to_owned());
            let first = format!("n,,{bare}").into_bytes();
            assert_eq!(login.is_slow(&first), !bare.ends_with("false"), "{bare}");
            let is_token = login.step(&first, &users).is_ok() && !bare.ends_with("false");
            assert_eq!(
                login.delegation_expiry(),
                is_token.then_some(TimestampMs(7))
            );
        }
    }
}

#[test]
fn an_unknown_user_looks_like_a_known_one() {
    let hash = Hash::Sha256;
    let salt = b"1gfe5kzmyqp1m6zmuc5p5x40bc";
    let users = Known::of(vec![credential(hash, "alice", "wonder", salt)]);
    let challenge = |name: &str| {
        let mut login = Login::new(Mechanism::Scram(hash), "server".to_owned());
        let first = login.step(format!("n,,n={name},r=x").as_bytes(), &users);
        let Ok(Step::Challenge(challenge)) = first else {
            panic!("{name}: {first:?}");
        };
        String::from_utf8(challenge).unwrap()
    };
    assert_eq!(challenge("bob"), challenge("bob"));
    assert_ne!(challenge("bob"), challenge("carol"));
    // Kafka's salts have fewer digits than this one, or they begin with 1, too.
    for name in 0..100 {
        let challenge = challenge(&name.to_string());
        let decoy = BASE64_STANDARD
            .decode(&challenge.split(',').nth(1).unwrap()[2..])
            .unwrap();
        assert!(decoy.len() < salt.len() || decoy[0] == b'1', "{challenge}");
    }
}

#[test]
fn malformed_messages_are_refused() {
    let users = Known::of(vec![credential(Hash::Sha256, "u", "p", b"salt")]);
    for first in [
        "",
        "n",
        "n,,",
        "n,,n=u",
        "n,,n=u,r=",
        "n,,n=,r=x",
        "n,,n=u=2X,r=x",
        "p=tls-unique,,n=u,r=x",
        "n,x,n=u,r=x",
        "n,a=other,n=u,r=x",
        "n,,n=u,r=x,tokenauth=true",
    ] {
        let mut login = Login::new(Mechanism::Scram(Hash::Sha256), "s".to_owned());
        assert!(login.step(first.as_bytes(), &users).is_err(), "{first}");
    }
    for last in [
        "",
        "c=biws,r=xs",
        "c=biws,r=other,p=AAAA",
        "c=biws,r=xs,p=AAAA",
        "c=biws,r=xs,p=?",
        "r=xs,p=AAAA",
    ] {
        let mut login = Login::new(Mechanism::Scram(Hash::Sha256), "s".to_owned());
        login.step(b"n,,n=u,r=x", &users).unwrap();
        assert!(login.step(last.as_bytes(), &users).is_err(), "{last}");
    }
}

#[test]
fn a_strangers_long_name_is_neither_kept_nor_logged() {
    let (users, name) = (Known::of(Vec::new()), "a".repeat(LOGIN_REQUEST_BYTES_MAX));
    for (mechanism, message) in [
        (Mechanism::Scram(Hash::Sha256), format!("n,,n={name},r=x")),
        (Mechanism::Plain, format!("\0{name}\0password")),
    ] {
        let mut login = Login::new(mechanism, "nonce".to_owned());
        let refusal = login.step(message.as_bytes(), &users).unwrap_err();
        assert!(refusal.reason.len() < 200, "{mechanism:?}");
    }
}
