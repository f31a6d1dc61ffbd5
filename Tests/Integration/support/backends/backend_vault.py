"""HashiCorp Vault, with the same settings, role and mechanisms as OpenBao."""

import backend_openbao

from services.vault import Vault


class Backend(backend_openbao.Backend):
    server_class = Vault
