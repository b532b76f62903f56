# The settings of each type of seal, as Vault's documentation and the library go-kms-wrapping define them. A setting that
# accepts any value and has no variable is not listed. The fields are:
#
#   name        the setting, or a variable of the cloud's SDK that has no setting
#   variables   the variables that override it; with isDefault, the file takes precedence instead
#   required    Vault exits without it
#   valid       matches every value that can work
#   usual       a value that does not match is suspicious
#   needs       the settings without which it has no effect
#   credential  its value is never shown
#   file        it is a path: "required", or "optional" if the SDK goes on to other credentials without the file

shamir: []
aead: []

alicloudkms:
  - {name: kms_key_id, variables: [VAULT_ALICLOUDKMS_SEAL_KEY_ID, ALICLOUDKMS_WRAPPER_KEY_ID], required: true, valid: &word '[^\s,;"'']+'}
  - {name: region, variables: [ALICLOUD_REGION], valid: &name '[\w.-]+'}
  - {name: domain, variables: [ALICLOUD_DOMAIN], valid: *word}
  - {name: access_key, variables: [ALICLOUD_ACCESS_KEY], credential: true, valid: *word}
  - {name: secret_key, variables: [ALICLOUD_SECRET_KEY], credential: true, valid: &trimmed '\S(.*\S)?', needs: [access_key]}
  - {name: access_secret, credential: true, valid: *trimmed, needs: [access_key]}

awskms:
  - name: kms_key_id
    variables: [VAULT_AWSKMS_SEAL_KEY_ID, AWSKMS_WRAPPER_KEY_ID]
    required: true
    valid: *word
    usual: '(arn:aws[\w-]*:kms:[\w-]+:\d+:)?alias/[\w/-]+|(arn:aws[\w-]*:kms:[\w-]+:\d+:key/)?(mrk-\w+|\w{8}(-\w+){4})'
  - {name: region, variables: [AWS_REGION, AWS_DEFAULT_REGION], valid: *name, usual: '[a-z]+(-[a-z]+)+-\d+'}
  - {name: endpoint, variables: [AWS_KMS_ENDPOINT], valid: *word}
  - {name: access_key, variables: [AWS_ACCESS_KEY_ID], credential: true, valid: *word, needs: [secret_key]}
  - {name: secret_key, variables: [AWS_SECRET_ACCESS_KEY], credential: true, valid: *trimmed, needs: [access_key]}
  - {name: session_token, variables: [AWS_SESSION_TOKEN], credential: true, usual: *trimmed}
  - {name: role_arn, variables: [AWS_ROLE_ARN], isDefault: true, usual: 'arn:aws[\w-]*:iam::\d{12}:role/\S*[^\s,]'}
  - {name: web_identity_token_file, variables: [AWS_WEB_IDENTITY_TOKEN_FILE], isDefault: true, file: optional}
  - {name: shared_creds_filename, variables: [AWS_SHARED_CREDENTIALS_FILE], isDefault: true, file: optional}

azurekeyvault:
  - name: vault_name
    variables: [VAULT_AZUREKEYVAULT_VAULT_NAME, AZUREKEYVAULT_WRAPPER_VAULT_NAME]
    required: true
    valid: '[A-Za-z\d.-]+'
    usual: '[^.]{1,24}'
  - name: key_name
    variables: [VAULT_AZUREKEYVAULT_KEY_NAME, AZUREKEYVAULT_WRAPPER_KEY_NAME]
    required: true
    valid: *name
    usual: '[A-Za-z\d-]+'
  # A managed identity ignores the tenant.
  - {name: tenant_id, variables: [AZURE_TENANT_ID], usual: *name}
  - {name: client_id, variables: [AZURE_CLIENT_ID], valid: *word, usual: '(?i)[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}'}
  - {name: client_secret, variables: [AZURE_CLIENT_SECRET], credential: true, valid: *trimmed, needs: [tenant_id, client_id]}
  - {name: environment, variables: [AZURE_ENVIRONMENT], valid: '(?i)azure((public|china|german|stack)?cloud|usgovernment(cloud)?)'}
  - {name: resource, variables: [AZURE_AD_RESOURCE], valid: *word, usual: *name}
  - {name: AZURE_CLIENT_CERTIFICATE_PATH, variables: [AZURE_CLIENT_CERTIFICATE_PATH], file: optional}
  - {name: AZURE_FEDERATED_TOKEN_FILE, variables: [AZURE_FEDERATED_TOKEN_FILE], file: optional}

gcpckms:
  - {name: project, variables: [GOOGLE_PROJECT], required: true, valid: '[\w.:-]+', usual: '[a-z\d.:-]+'}
  - {name: region, variables: [GOOGLE_REGION], required: true, valid: *name, usual: '[a-z\d-]*[a-z\d]{2}'}
  - {name: key_ring, variables: [VAULT_GCPCKMS_SEAL_KEY_RING, GCPCKMS_WRAPPER_KEY_RING], required: true, valid: '[\w-]{1,63}'}
  - {name: crypto_key, variables: [VAULT_GCPCKMS_SEAL_CRYPTO_KEY, GCPCKMS_WRAPPER_CRYPTO_KEY], required: true, valid: '[\w-]{1,63}'}
  # Unlike Terraform, Vault does not accept the key's JSON in place of its path.
  - name: credentials
    variables: [GOOGLE_CREDENTIALS, GOOGLE_APPLICATION_CREDENTIALS]
    credential: true
    valid: '[^\s{](.*\S)?'
    file: required

ocikms:
  - {name: key_id, variables: [VAULT_OCIKMS_SEAL_KEY_ID, OCIKMS_WRAPPER_KEY_ID], required: true, valid: *word, usual: 'ocid1\.key\..+'}
  - {name: crypto_endpoint, variables: [VAULT_OCIKMS_CRYPTO_ENDPOINT, OCIKMS_WRAPPER_CRYPTO_ENDPOINT], required: true, valid: *word}
  - {name: management_endpoint, variables: [VAULT_OCIKMS_MANAGEMENT_ENDPOINT, OCIKMS_WRAPPER_MANAGEMENT_ENDPOINT], required: true, valid: *word}
  - {name: auth_type_api_key, valid: &boolean '[01tTfF]|true|True|TRUE|false|False|FALSE'}

# The source of this seal is not public, so its rules only warn.
pkcs11:
  - {name: lib, variables: [VAULT_HSM_LIB], usual: *trimmed}
  - {name: slot, variables: [VAULT_HSM_SLOT], usual: &number '\d+|0x[\da-fA-F]+'}
  - {name: token_label, variables: [VAULT_HSM_TOKEN_LABEL], usual: *trimmed}
  - {name: pin, variables: [VAULT_HSM_PIN], credential: true, usual: *trimmed}
  - {name: key_label, variables: [VAULT_HSM_KEY_LABEL], usual: *trimmed, needs: [pin]}
  - {name: default_key_label, variables: [VAULT_HSM_DEFAULT_KEY_LABEL], usual: *trimmed}
  - {name: key_id, variables: [VAULT_HSM_KEY_ID], usual: *name}
  - {name: hmac_key_label, variables: [VAULT_HSM_HMAC_KEY_LABEL], usual: *trimmed}
  - {name: default_hmac_key_label, variables: [VAULT_HSM_HMAC_DEFAULT_KEY_LABEL], usual: *trimmed}
  - {name: hmac_key_id, variables: [VAULT_HSM_HMAC_KEY_ID], usual: *name}
  - {name: mechanism, variables: [VAULT_HSM_MECHANISM], usual: *number}
  - {name: hmac_mechanism, variables: [VAULT_HSM_HMAC_MECHANISM], usual: *number}
  - {name: generate_key, variables: [VAULT_HSM_GENERATE_KEY], usual: *boolean}
  - {name: force_rw_session, variables: [VAULT_HSM_FORCE_RW_SESSION], usual: *boolean}
  - {name: rsa_encrypt_local, variables: [VAULT_HSM_RSA_ENCRYPT_LOCAL], usual: *boolean}
  - {name: rsa_oaep_hash, variables: [VAULT_HSM_RSA_OAEP_HASH], usual: 'sha(1|224|256|384|512)'}

transit:
  - {name: mount_path, variables: [VAULT_TRANSIT_SEAL_MOUNT_PATH, TRANSIT_WRAPPER_MOUNT_PATH], required: true, usual: *word}
  - {name: key_name, variables: [VAULT_TRANSIT_SEAL_KEY_NAME, TRANSIT_WRAPPER_KEY_NAME], required: true, valid: *word}
  - {name: disable_renewal, variables: [TRANSIT_WRAPPER_DISABLE_RENEWAL, VAULT_TRANSIT_SEAL_DISABLE_RENEWAL], valid: *boolean}
  - {name: address, variables: [VAULT_ADDR], isDefault: true, valid: '(?i)(https?|unix)://[^\s,;"]+', needs: [token]}
  - {name: token, variables: [VAULT_TOKEN, VAULT_TRANSIT_SEAL_TOKEN], isDefault: true, credential: true, valid: '[^\n\r\t]+'}
  - {name: namespace, variables: [VAULT_NAMESPACE], usual: *word}
  - {name: tls_ca_cert, variables: [VAULT_CACERT], isDefault: true, file: required}
  - {name: tls_client_cert, variables: [VAULT_CLIENT_CERT], isDefault: true, file: required, needs: [tls_client_key]}
  - {name: tls_client_key, variables: [VAULT_CLIENT_KEY], isDefault: true, file: required, needs: [tls_client_cert]}
  - {name: tls_server_name, variables: [VAULT_TLS_SERVER_NAME], isDefault: true, usual: *name}
  - {name: tls_skip_verify, variables: [VAULT_SKIP_VERIFY], isDefault: true, valid: *boolean}
