"""Random stories of backups, the trash and notifications, against a model."""
