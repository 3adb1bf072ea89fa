/**
 * The dialog that deletes a schema registry subject, or one of its versions. The first deletion is a soft delete. Deleting it again is
 * permanent.
 */
import { ConfirmDialog, toast } from "../kit/kit.ts";
import { askRegistry, subjectPath } from "./registry.ts";

export interface Deletion {
  /** The version to delete, or undefined to delete the whole subject. */
  readonly version: number | undefined;
  readonly isPermanent: boolean;
}

export function DeleteDialog(props: Deletion & { subject: string; onDone: () => void; onClose: () => void }) {
  const { subject, version, isPermanent, onDone, onClose } = props;
  const what = version === undefined ? subject : `version ${version} of ${subject}`;
  const remove = async () => {
    const path = subjectPath(subject) + (version === undefined ? "" : `/versions/${version}`);
    await askRegistry(path, { method: "DELETE", query: { permanent: isPermanent } });
    toast(`Deleted the ${version === undefined ? "subject" : "version"}${isPermanent ? " permanently" : ""}`);
    onDone();
  };
  if (!isPermanent) {
    return (
      <ConfirmDialog title={`Delete ${what}`} confirmLabel="Delete" onConfirm={remove} onClose={onClose}>
        <p>
          {version === undefined
            ? "Clients no longer find the subject, and its settings are reset."
            : "Clients no longer find this version."}{" "}
          Records that were written with it can still be decoded.
        </p>
      </ConfirmDialog>
    );
  }
  // The user confirms by typing the subject, or "delete" if the subject is long or has characters that are hard to type.
  const typed = /^[!-~]{1,80}$/.test(subject) ? subject : "delete";
  return (
    <ConfirmDialog
      title={`Delete ${what} permanently`}
      confirmLabel="Delete permanently"
      typeToConfirm={typed}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>Records that were written with it can no longer be decoded, unless another subject has the same schema. This cannot be undone.</p>
    </ConfirmDialog>
  );
}
