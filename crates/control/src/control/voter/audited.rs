//! A controller's events in the audit log: logins, denials, and the changes that come without a broker.
//!
//! A broker records the changes of its own clients. It does not learn which of their rights were lacking, so denials count here.

use std::sync::Arc;

use ringlog_security::audit::{Audit, Decisions, Unrecordable};

use super::apis::Api;
use super::shared::{Asked, Audited, Caller, Frame};
use crate::access::{Access, CLUSTER, ResourceType};
use crate::audit::changes::{Changes, is_change};
use crate::audit::{Actor, Event};
use crate::limits::REQUEST_DECODED_BYTES_SETTING_MAX;
use crate::metadata::ClusterImage;
use crate::metadata::config::AuditKind;
use crate::protocol::ApiKey;

impl Caller {
    fn actor(&self, client_id: Option<&str>) -> Option<(&Arc<Audit>, Actor)> {
        let Audited { audit, port } = self.audited.as_ref()?;
        let actor = Actor {
            principal: Some(self.principal.clone()),
            host: self.host.to_string(),
            port: *port,
            listener: self.listener.clone(),
            client_id: client_id.map(str::to_owned),
        };
        Some((audit, actor))
    }

    /// Records a login, or the reason why it has failed.
    pub(super) fn audit_login(&self, mechanism: &str, failure: Option<&str>) {
        if let Some((audit, mut actor)) = self.actor(None) {
            actor.principal.take_if(|_| failure.is_some());
            audit.record(&actor, &Event::login(mechanism, failure));
        }
    }
}

impl Asked {
    fn actor(&self) -> Option<(&Arc<Audit>, Actor)> {
        self.caller.actor(self.client_id.as_deref())
    }

    /// The caller's rights. Each denial is an event.
    pub(super) fn access(&self, image: &ClusterImage, api: ApiKey) -> Access {
        let mut rights = self.caller.rights(image);
        if let Some((rights, (audit, actor))) = rights.as_mut().zip(self.actor()) {
            rights.watch(Box::new(Decisions {
                audit: audit.clone(),
                actor,
                is_broker: false,
                recent: Default::default(),
            }));
        }
        Access::new(rights.map(Arc::new), api)
    }

    /// Records that the caller lacks the right on the cluster that this API needs.
    pub(super) fn audit_denial(&self, api: Api) {
        if let Some((audit, actor)) = self.actor() {
            audit.record(
                &actor,
                &Event::decision(
                    AuditKind::Denial,
                    api.name(),
                    api.needs(),
                    ResourceType::Cluster,
                    CLUSTER,
                ),
            );
        }
    }

    /// Returns the function that records the changes of this request with its response, if they are events.
    pub(super) fn audit_changes(
        &self,
    ) -> Result<Option<impl FnOnce(Option<&Frame>) + use<>>, Unrecordable> {
        // The handlers decode as much.
        const BUDGET_BYTES: usize = REQUEST_DECODED_BYTES_SETTING_MAX;
        let api = ApiKey::from_code(self.key).filter(|it| is_change(*it));
        let audited = self.actor().filter(|it| it.0.wants(AuditKind::Change));
        let Some((api, (audit, actor))) = api.zip(audited) else {
            return Ok(None);
        };
        let (version, body) = (self.version, self.body.clone());
        let room = audit.reserve(actor, Changes::count(BUDGET_BYTES, api, version, &body))?;
        Ok(Some(move |response: Option<&Frame>| {
            let response = response.and_then(|it| it.as_deref().ok());
            room.record(&Changes::within(
                BUDGET_BYTES,
                api,
                version,
                &body,
                response,
            ));
        }))
    }
}
