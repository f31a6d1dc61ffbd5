/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PAUSED_JOB_H
#define KMS_PAUSED_JOB_H

#include "../../../NginxModule/kms_job_status.h"
#include "signing.h"

/*
 * Signs inside an OpenSSL job (ASYNC_start_job), which is paused until the KMS has answered. The server waits for a
 * descriptor meanwhile, together with its others.
 */
void paused_job_sign(const struct signing_request *request, struct signing_result *result);

extern const struct kms_batching paused_job_batching;
extern const struct kms_worker paused_job_worker;

#endif
