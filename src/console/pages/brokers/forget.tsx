/** The button that removes a departed broker without partitions from the list of brokers. */
import { api, DialogButton, FormDialog, toast } from "../kit/kit.ts";

export function ForgetButton({ id, onChange }: { id: number; onChange: () => void }) {
  const forget = async () => {
    await api(`/brokers/${id}`, { method: "DELETE" });
    toast(`Broker ${id} is removed from the list`);
    onChange();
  };
  const dialog = (onClose: () => void) => (
    <FormDialog title={`Forget broker ${id}`} submitLabel="Forget" onSubmit={forget} onClose={onClose}>
      <p>
        This removes the broker from the list, with any warning about it. It has no partitions, so no record is lost. It can still join
        again.
      </p>
    </FormDialog>
  );
  return (
    <DialogButton small label={`Forget broker ${id}`} dialog={dialog}>
      Forget
    </DialogButton>
  );
}
